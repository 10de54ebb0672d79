// SPDX-License-Identifier: Apache-2.0

//go:build linux && noalpha

package speaker

// addAlphaFeatures adds nothing: this build has only the stable and beta features.
func (*featureHost) addAlphaFeatures() {}
