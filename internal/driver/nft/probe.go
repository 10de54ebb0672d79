// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/controlplane"
)

// probeTableName is the name of the tables in which rules are tried. The version of a kernel says little: distributions
// backport features, and leave modules out.
const probeTableName = "herald-probe"

// ErrInconclusive means that a probe failed for a reason other than missing kernel support, such as a transient error.
var ErrInconclusive = errors.New("the probe is inconclusive")

// modules names some kernel modules, and the options that build them.
func modules(names ...string) string {
	options := strings.ToUpper("CONFIG_" + strings.Join(names, ", CONFIG_"))
	return fmt.Sprintf("the modules %s (%s)", strings.Join(names, ", "), options)
}

// ProbeControlPlane tests whether the kernel supports the control-plane VIP's optional rules, which reset the
// connections of local processes (LocalReset) and of clients (ClientReset) after the VIP moves. A nil field means
// supported or inconclusive. It does not affect traffic.
func ProbeControlPlane(vips []netip.Addr) controlplane.Unsupported {
	var translations []controlplane.Translation
	for _, vip := range vips {
		translations = append(translations, controlplane.Translation{From: vip, To: vip, Local: controlplane.ToSelf})
	}
	probe := func(add func(*ControlPlaneTable, *controlPlaneVIP), needs string) error {
		t := newControlPlaneTable(translations)
		var sets []*nftables.Set
		for i := range t.vips {
			add(t, &t.vips[i])
			sets = append(sets, t.vips[i].lease, t.vips[i].clients)
		}
		return onlyRefusal(t.probe(sets, needs))
	}
	return controlplane.Unsupported{
		LocalReset:  probe((*ControlPlaneTable).addLocalReset, modules("nft_reject_inet", "nft_ct")),
		ClientReset: probe((*ControlPlaneTable).addClientReset, "Linux 5.4 and "+modules("nf_tables", "nft_ct")),
	}
}

// ProbeARP tries the ARPTable for an IPv4 VIP, without any effect on traffic. If the kernel does not support it, the
// error says what it needs.
func ProbeARP(vip netip.Addr) error {
	t := NewARPTable(vip, vip)
	return onlyRefusal(t.probe([]*nftables.Set{t.lease}, arpNeeds))
}

// onlyRefusal turns ErrInconclusive into nil: it must not turn a feature off. The write of the real table reports the
// failure.
func onlyRefusal(err error) error {
	if errors.Is(err, ErrInconclusive) {
		return nil
	}
	return err
}

// probe commits the transaction to a temporary table, and then deletes the table. That takes two batches, because the
// kernel only validates rules against their hook at commit time. To keep the rules from affecting traffic in between,
// each is restricted to packets of length 0.
//
// If the kernel does not support the rules, the error quotes kernelNeeds. Any other failure is ErrInconclusive.
func (t *transaction) probe(sets []*nftables.Set, kernelNeeds string) error {
	t.table.Name = probeTableName
	matchesNothing := slices.Concat(loadMeta(expr.MetaKeyLEN), equal(make([]byte, 4)))
	for _, rule := range t.rules {
		rule.Exprs = slices.Concat(matchesNothing, rule.Exprs)
	}
	var conn nftables.Conn
	conn.DelTable(conn.AddTable(t.table)) // a process that was killed may have left it
	conn.AddTable(t.table)
	var errs []error
	for _, set := range sets {
		errs = append(errs, conn.AddSet(set, nil))
	}
	t.queue(&conn)
	err := errors.Join(append(errs, conn.Flush())...)
	if err == nil {
		conn.DelTable(t.table)
		_ = conn.Flush() // a table that stays does nothing
		return nil
	}
	if !isMissing(err) {
		return ErrInconclusive
	}
	return fmt.Errorf("the kernel rejected the rules, which need %s", kernelNeeds)
}

// isMissing reports whether an error means that the kernel lacks something: an object, a module, or support for a rule.
func isMissing(err error) bool {
	missing := []error{unix.ENOENT, unix.EOPNOTSUPP, unix.EINVAL, unix.EAFNOSUPPORT, unix.EPROTONOSUPPORT}
	return slices.ContainsFunc(missing, func(errno error) bool { return errors.Is(err, errno) })
}

// isAbsent reports whether the kernel is known not to have a table, if only because it lacks the table's family.
func isAbsent(table *nftables.Table) bool {
	var conn nftables.Conn
	_, err := conn.ListTableOfFamily(table.Name, table.Family)
	return isMissing(err)
}
