// SPDX-License-Identifier: Apache-2.0

package controller

// WithInFlight adds the IPs of the writes in flight to those that are remembered.
var WithInFlight = withInFlight
