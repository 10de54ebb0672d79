// SPDX-License-Identifier: Apache-2.0

//go:build linux && noalpha

package speaker

// addAlphaFeatures adds nothing: this build has only the core and beta features.
func (*featureHost) addAlphaFeatures() {}
