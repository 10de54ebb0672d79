// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
)

// ReadL2Statuses returns the ServiceL2Statuses of some Services. A label selector cannot pair names with namespaces, so
// the result may include those of a few others. The namespace is Herald's.
func ReadL2Statuses(
	ctx context.Context, from client.Client, namespace string, services []model.ServiceKey,
) ([]*v1beta1.ServiceL2Status, error) {
	var names, namespaces []string
	for _, key := range services {
		names = append(names, key.Name)
		namespaces = append(namespaces, key.Namespace)
	}
	selector, err := labels.Parse(fmt.Sprintf("%s in (%s), %s in (%s)",
		api.LabelServiceName, strings.Join(names, ","), api.LabelServiceNamespace, strings.Join(namespaces, ",")))
	if err != nil {
		return nil, err
	}
	var list v1beta1.ServiceL2StatusList
	err = from.List(ctx, &list, client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: selector})
	if err != nil {
		return nil, fmt.Errorf("read servicel2statuses: %w", err)
	}
	statuses := make([]*v1beta1.ServiceL2Status, len(list.Items))
	for i := range list.Items {
		statuses[i] = &list.Items[i]
	}
	return statuses, nil
}
