// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// annotationRelaxed lists the webhooks whose failure policy the migration changed from Fail to Ignore, so that a
// rollback restores only those.
const annotationRelaxed = "heraldlb.io/relaxed-by-migration"

// relaxWebhooks lets users change pools while MetalLB's controller, which serves the webhooks, is stopped.
func relaxWebhooks(r ref) action {
	relax := func(config *admissionv1.ValidatingWebhookConfiguration) {
		relaxed := strings.Fields(config.Annotations[annotationRelaxed])
		for i, webhook := range config.Webhooks {
			if webhook.FailurePolicy == nil || *webhook.FailurePolicy == admissionv1.Fail {
				config.Webhooks[i].FailurePolicy = new(admissionv1.Ignore)
				relaxed = append(relaxed, webhook.Name)
			}
		}
		metav1.SetMetaDataAnnotation(&config.ObjectMeta, annotationRelaxed, strings.Join(relaxed, " "))
	}
	return action{
		description: "set failurePolicy to Ignore in " + r.String(),
		run:         func(ctx context.Context, c Cluster) error { return update(ctx, c.Client, r, relax) },
	}
}

func restoreWebhooks(r ref) action {
	restore := func(config *admissionv1.ValidatingWebhookConfiguration) {
		relaxed := strings.Fields(config.Annotations[annotationRelaxed])
		for i, webhook := range config.Webhooks {
			if slices.Contains(relaxed, webhook.Name) {
				config.Webhooks[i].FailurePolicy = new(admissionv1.Fail)
			}
		}
		delete(config.Annotations, annotationRelaxed)
	}
	return action{
		description: "restore failurePolicy in " + r.String(),
		run:         func(ctx context.Context, c Cluster) error { return update(ctx, c.Client, r, restore) },
	}
}
