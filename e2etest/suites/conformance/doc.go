// SPDX-License-Identifier: Apache-2.0

// Package conformance runs the [Feature:LoadBalancer] tests of Kubernetes against Herald, in L2 and BGP mode.
//
// The tests themselves are in bin/kubetests, which is built from e2etest/third_party/kubetests. This package prepares a
// lab for them, and runs each Ginkgo spec as a subtest.
package conformance
