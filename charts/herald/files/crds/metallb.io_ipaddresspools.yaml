---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: ipaddresspools.metallb.io
spec:
  conversion:
    strategy: None
  group: metallb.io
  names:
    kind: IPAddressPool
    listKind: IPAddressPoolList
    plural: ipaddresspools
    singular: ipaddresspool
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.autoAssign
      name: Auto Assign
      type: boolean
    - jsonPath: .spec.avoidBuggyIPs
      name: Avoid Buggy IPs
      type: boolean
    - jsonPath: .spec.addresses
      name: Addresses
      type: string
    - description: assigned/total
      jsonPath: .status.usedIPv4
      name: Used IPv4
      type: string
    - description: assigned/total
      jsonPath: .status.usedIPv6
      name: Used IPv6
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].status
      name: Valid
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].reason
      name: Reason
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].message
      name: Message
      priority: 1
      type: string
    - jsonPath: .status.ipv6Prefix.current
      name: Prefix
      priority: 1
      type: string
    - jsonPath: .status.dhcp.clients
      name: DHCP Clients
      priority: 1
      type: string
    - jsonPath: .status.reservedIPv4
      name: Reserved IPv4
      priority: 1
      type: integer
    - jsonPath: .status.reservedIPv6
      name: Reserved IPv6
      priority: 1
      type: integer
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          IPAddressPool is a set of IP addresses that Herald assigns to Services of type LoadBalancer. An L2Advertisement or a
          BGPAdvertisement makes the assigned addresses reachable.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: spec defines the addresses in the pool, and which Services
              may use them.
            properties:
              addresses:
                description: |-
                  addresses lists the IPv4 and IPv6 addresses in the pool, as CIDRs (192.0.2.0/24) or inclusive ranges
                  (192.0.2.10-192.0.2.20). Entries must not overlap each other or another pool. Exactly one of addresses,
                  ipv6Prefix and dhcp must be set.
                items:
                  maxLength: 90
                  type: string
                  x-kubernetes-validations:
                  - messageExpression: 'self.trim().matches(r''\S\s*\n\s*\S|[.:].*[0-9a-fA-F:][\s,;]+[0-9a-fA-F:]'') ? ''addresses: this entry has several values: make each one a separate list item'' : self.trim().matches(r''[\x{2010}-\x{2015}\x{2212}]'') ? ''addresses: this entry has a typographic dash: replace it with a hyphen (-)'' : self.trim().matches(r''[^ -~]'') ? ''addresses: this entry has an invisible or non-ASCII character: retype it instead of pasting it'' : self.trim().matches(r''[./]0[0-9]|\b0[0-9]+\.'') ? ''addresses: this entry has a number with a leading zero: remove the zero'' : ''addresses: "'' + self.trim() + ''" is neither a prefix nor a range: write '' + (isIP(self.trim()) ? self.trim() + (self.contains('':'') ? ''/128'' : ''/32'') + '' for one address'' : ''it like 192.0.2.0/24 or 192.0.2.10-192.0.2.20'')'
                    rule: '(self.contains(''-'') ? size(self.split(''-'', 3)) == 2 && self.split(''-'', 3).all(p, isIP(p.trim())) : isCIDR(self.trim()))'
                  - messageExpression: '''addresses: "'' + self.trim() + ''" starts and ends in different families: write one range of IPv4 and one of IPv6'''
                    rule: '!self.contains(''-'') || !(self.contains(''-'') ? size(self.split(''-'', 3)) == 2 && self.split(''-'', 3).all(p, isIP(p.trim())) : isCIDR(self.trim())) || ip(self.split(''-'', 2)[0].trim()).family() == ip(self.split(''-'', 2)[1].trim()).family()'
                  - messageExpression: '''addresses: "'' + self.trim() + ''" ends before it starts: write it as '' + self.split(''-'', 2)[1].trim() + ''-'' + self.split(''-'', 2)[0].trim()'
                    rule: '!self.contains(''-'') || !(self.contains(''-'') ? size(self.split(''-'', 3)) == 2 && self.split(''-'', 3).all(p, isIP(p.trim())) : isCIDR(self.trim())) || [string(ip(self.split(''-'', 2)[0].trim().contains('':'') ? self.split(''-'', 2)[0].trim() : ''64:ff9b::'' + self.split(''-'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self.split(''-'', 2)[0].trim().contains('':'') ? 6u : 4u]).all(f, [string(ip(self.split(''-'', 2)[1].trim().contains('':'') ? self.split(''-'', 2)[1].trim() : ''64:ff9b::'' + self.split(''-'', 2)[1].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self.split(''-'', 2)[1].trim().contains('':'') ? 6u : 4u]).all(l, (f[0] < l[0] || (f[0] == l[0] && f[1] <= l[1]))))'
                maxItems: 1000
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - messageExpression: '[[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].filter(i, i < size(self)).map(i, self[i].contains(''-'') ? [string(ip(self[i].split(''-'', 2)[0].trim().contains('':'') ? self[i].split(''-'', 2)[0].trim() : ''64:ff9b::'' + self[i].split(''-'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''-'', 2)[0].trim().contains('':'') ? 6u : 4u])[0] : [(self[i].contains('':'') ? 128 : 32) - cidr(self[i].trim()).prefixLength()].map(b, [string(ip(self[i].split(''/'', 2)[0].trim().contains('':'') ? self[i].split(''/'', 2)[0].trim() : ''64:ff9b::'' + self[i].split(''/'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''/'', 2)[0].trim().contains('':'') ? 6u : 4u]).map(n, [b <= 64 ? n[0] : (b == 128 ? 0u : n[0] - n[0] % ([1u, 65536u, 4294967296u, 281474976710656u][(b - 64) / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][(b - 64) % 16])), b >= 64 ? 0u : n[1] - n[1] % ([1u, 65536u, 4294967296u, 281474976710656u][b / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][b % 16]), n[2]])[0])[0])].map(s, [[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].filter(i, i < size(self)).map(i, self[i].contains(''-'') ? [string(ip(self[i].split(''-'', 2)[1].trim().contains('':'') ? self[i].split(''-'', 2)[1].trim() : ''64:ff9b::'' + self[i].split(''-'', 2)[1].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''-'', 2)[1].trim().contains('':'') ? 6u : 4u])[0] : [(self[i].contains('':'') ? 128 : 32) - cidr(self[i].trim()).prefixLength()].map(b, [string(ip(self[i].split(''/'', 2)[0].trim().contains('':'') ? self[i].split(''/'', 2)[0].trim() : ''64:ff9b::'' + self[i].split(''/'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''/'', 2)[0].trim().contains('':'') ? 6u : 4u]).map(n, [b <= 64 ? n[0] : (b == 128 ? 18446744073709551615u : n[0] - n[0] % ([1u, 65536u, 4294967296u, 281474976710656u][(b - 64) / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][(b - 64) % 16]) + ([1u, 65536u, 4294967296u, 281474976710656u][(b - 64) / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][(b - 64) % 16] - 1u)), b >= 64 ? 18446744073709551615u : n[1] - n[1] % ([1u, 65536u, 4294967296u, 281474976710656u][b / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][b % 16]) + ([1u, 65536u, 4294967296u, 281474976710656u][b / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][b % 16] - 1u), n[2]])[0])[0])].map(e, [[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].filter(i, i < size(s) && ![s[i]].all(f, [e[i]].all(l, !(f[0] < l[0] || (f[0] == l[0] && f[1] <= l[1])) || s.exists_one(y, y[2] == f[2] && (f[0] < y[0] || (f[0] == y[0] && f[1] <= y[1])) && (y[0] < l[0] || (y[0] == l[0] && y[1] <= l[1]))))))[0]].map(i, ''addresses: "'' + self[i].trim() + ''" overlaps with "'' + self[[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].filter(j, j < size(s) && j != i && s[j][2] == s[i][2] && (s[i][0] < s[j][0] || (s[i][0] == s[j][0] && s[i][1] <= s[j][1])) && (s[j][0] < e[i][0] || (s[j][0] == e[i][0] && s[j][1] <= e[i][1])))[0]].trim() + ''": remove one of them, or change them so that no address is in both'')[0])[0])[0]'
                  rule: 'size(self) > 150 || !self.all(a, (a.contains(''-'') ? size(a.split(''-'', 3)) == 2 && a.split(''-'', 3).all(p, isIP(p.trim())) : isCIDR(a.trim()))) || [[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].filter(i, i < size(self)).map(i, self[i].contains(''-'') ? [string(ip(self[i].split(''-'', 2)[0].trim().contains('':'') ? self[i].split(''-'', 2)[0].trim() : ''64:ff9b::'' + self[i].split(''-'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''-'', 2)[0].trim().contains('':'') ? 6u : 4u])[0] : [(self[i].contains('':'') ? 128 : 32) - cidr(self[i].trim()).prefixLength()].map(b, [string(ip(self[i].split(''/'', 2)[0].trim().contains('':'') ? self[i].split(''/'', 2)[0].trim() : ''64:ff9b::'' + self[i].split(''/'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''/'', 2)[0].trim().contains('':'') ? 6u : 4u]).map(n, [b <= 64 ? n[0] : (b == 128 ? 0u : n[0] - n[0] % ([1u, 65536u, 4294967296u, 281474976710656u][(b - 64) / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][(b - 64) % 16])), b >= 64 ? 0u : n[1] - n[1] % ([1u, 65536u, 4294967296u, 281474976710656u][b / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][b % 16]), n[2]])[0])[0])].map(s, [[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].filter(i, i < size(self)).map(i, self[i].contains(''-'') ? [string(ip(self[i].split(''-'', 2)[1].trim().contains('':'') ? self[i].split(''-'', 2)[1].trim() : ''64:ff9b::'' + self[i].split(''-'', 2)[1].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''-'', 2)[1].trim().contains('':'') ? 6u : 4u])[0] : [(self[i].contains('':'') ? 128 : 32) - cidr(self[i].trim()).prefixLength()].map(b, [string(ip(self[i].split(''/'', 2)[0].trim().contains('':'') ? self[i].split(''/'', 2)[0].trim() : ''64:ff9b::'' + self[i].split(''/'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''/'', 2)[0].trim().contains('':'') ? 6u : 4u]).map(n, [b <= 64 ? n[0] : (b == 128 ? 18446744073709551615u : n[0] - n[0] % ([1u, 65536u, 4294967296u, 281474976710656u][(b - 64) / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][(b - 64) % 16]) + ([1u, 65536u, 4294967296u, 281474976710656u][(b - 64) / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][(b - 64) % 16] - 1u)), b >= 64 ? 18446744073709551615u : n[1] - n[1] % ([1u, 65536u, 4294967296u, 281474976710656u][b / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][b % 16]) + ([1u, 65536u, 4294967296u, 281474976710656u][b / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][b % 16] - 1u), n[2]])[0])[0])].map(e, [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].all(i, i >= size(s) || [s[i]].all(f, [e[i]].all(l, !(f[0] < l[0] || (f[0] == l[0] && f[1] <= l[1])) || s.exists_one(y, y[2] == f[2] && (f[0] < y[0] || (f[0] == y[0] && f[1] <= y[1])) && (y[0] < l[0] || (y[0] == l[0] && y[1] <= l[1])))))))[0])[0]'
              allowEgress:
                description: |-
                  allowEgress allows Services with an address from this pool to use the heraldlb.io/egress annotation, which makes
                  that address the source IP of their Pods' outbound connections. Defaults to false.
                type: boolean
              autoAssign:
                default: true
                description: |-
                  autoAssign allows Herald to assign addresses from this pool automatically. If false, a Service must request the
                  pool or one of its addresses. Defaults to true.
                type: boolean
              avoidBuggyIPs:
                default: false
                description: |-
                  avoidBuggyIPs excludes IPv4 addresses that end in .0 or .255, which some network devices mistake for broadcast
                  addresses. Defaults to false.
                type: boolean
              dhcp:
                description: dhcp makes the pool lease an IPv4 address for each Service
                  from a DHCP server.
                properties:
                  maxLeases:
                    default: 32
                    description: maxLeases is the maximum number of leases that the
                      pool may have, including pending ones. Defaults to 32.
                    format: int32
                    maximum: 250
                    minimum: 1
                    type: integer
                  subnet:
                    description: |-
                      subnet is the IPv4 subnet in which to request leases, as a CIDR. Nodes send their requests on the interface that
                      has an address in it. By default, they use the interface of the default route.
                    maxLength: 18
                    type: string
                    x-kubernetes-validations:
                    - message: must be an IPv4 subnet such as 192.168.2.0/24
                      rule: isCIDR(self) && cidr(self).ip().family() == 4
                type: object
              ipv6Prefix:
                description: |-
                  ipv6Prefix derives the pool's addresses from the nodes' current IPv6 prefix. When the prefix changes, each
                  Service gets an address with the same suffix in the new prefix.
                properties:
                  keepOldFor:
                    default: 2h
                    description: |-
                      keepOldFor is the maximum time for which Services keep their old addresses, in addition to the new ones, after
                      the prefix changes. It is a duration such as 30m. Defaults to 2h.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration such as 30m or 2h
                      rule: self.matches('^([0-9]{1,5}[hms])+$')
                  suffixes:
                    description: |-
                      suffixes defines the last 64 bits of the pool's addresses, as a range (::1:1-::1:ff) or a CIDR (::1:0/120). The
                      first 64 bits come from the nodes' prefix.
                    maxLength: 90
                    type: string
                    x-kubernetes-validations:
                    - message: 'suffixes are the last 64 bits of addresses: use a
                        range such as ::1:1-::1:ff'
                      rule: self.startsWith('::')
                  within:
                    default: 2000::/3
                    description: |-
                      within is a CIDR that must contain the nodes' prefix, such as your ISP's allocation. Other prefixes are ignored.
                      Defaults to 2000::/3, which covers all global unicast addresses.
                    maxLength: 45
                    type: string
                    x-kubernetes-validations:
                    - message: must be an IPv6 prefix of at most 64 bits, such as
                        2001:db8::/32
                      rule: isCIDR(self) && cidr(self).ip().family() == 6 && cidr(self).prefixLength()
                        <= 64
                required:
                - suffixes
                type: object
              quotas:
                description: |-
                  quotas limits how many of the pool's addresses each namespace may use or reserve. A quota that names a namespace
                  takes precedence over one that selects it by label, which takes precedence over one for all namespaces. Among
                  equally specific quotas, the lowest limit applies. Lowering a quota does not revoke assigned addresses. By
                  default, there is no limit.
                items:
                  description: |-
                    NamespaceQuota limits how many addresses of a pool a namespace may use or reserve. The limit applies to each selected
                    namespace separately.
                  properties:
                    ipv4:
                      description: ipv4 is the maximum number of IPv4 addresses per
                        namespace. If omitted, this quota does not limit IPv4 addresses.
                      format: int32
                      minimum: 0
                      type: integer
                    ipv6:
                      description: ipv6 is the maximum number of IPv6 addresses per
                        namespace. If omitted, this quota does not limit IPv6 addresses.
                      format: int32
                      minimum: 0
                      type: integer
                    namespaceSelectors:
                      description: |-
                        namespaceSelectors selects namespaces by label, in addition to those listed in namespaces. A namespace must match
                        at least one selector.
                      items:
                        description: |-
                          LabelSelector selects objects that match all of matchLabels and matchExpressions. An empty selector matches
                          everything.
                        properties:
                          matchExpressions:
                            description: matchExpressions is a list of label requirements.
                              An object must meet all of them.
                            items:
                              description: LabelSelectorRequirement is a condition
                                on one label.
                              properties:
                                key:
                                  description: key is the label key that the requirement
                                    applies to.
                                  maxLength: 317
                                  pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$
                                  type: string
                                operator:
                                  description: |-
                                    operator is the test applied to the label. In and NotIn compare its value with values. Exists and DoesNotExist
                                    check whether it is present.
                                  enum:
                                  - In
                                  - NotIn
                                  - Exists
                                  - DoesNotExist
                                  type: string
                                values:
                                  description: |-
                                    values lists the label values to compare with. It is required for In and NotIn, and must be empty for Exists and
                                    DoesNotExist.
                                  items:
                                    maxLength: 63
                                    pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                                    type: string
                                  maxItems: 1024
                                  type: array
                                  x-kubernetes-list-type: atomic
                              required:
                              - key
                              - operator
                              type: object
                              x-kubernetes-validations:
                              - fieldPath: .values
                                messageExpression: '''values is empty, but operator
                                  '' + self.operator + '' of key '' + self.key + ''
                                  requires values: list at least one, or use Exists
                                  or DoesNotExist'''
                                rule: '!(self.operator in [''In'', ''NotIn'']) ||
                                  (has(self.values) && size(self.values) > 0)'
                              - fieldPath: .values
                                messageExpression: '''values is set, but operator
                                  '' + self.operator + '' of key '' + self.key + ''
                                  takes none: remove values, or use In or NotIn'''
                                rule: '!(self.operator in [''Exists'', ''DoesNotExist''])
                                  || !has(self.values) || size(self.values) == 0'
                            maxItems: 64
                            type: array
                            x-kubernetes-list-type: atomic
                          matchLabels:
                            additionalProperties:
                              type: string
                            description: matchLabels is a map of label keys to values.
                              An object must have all of these labels.
                            maxProperties: 64
                            type: object
                        type: object
                        x-kubernetes-map-type: atomic
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    namespaces:
                      description: |-
                        namespaces lists the names of the namespaces that the quota applies to. If both namespaces and namespaceSelectors
                        are empty, it applies to every namespace.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 1000
                      type: array
                      x-kubernetes-list-type: atomic
                  type: object
                  x-kubernetes-validations:
                  - message: 'a quota needs ipv4, ipv6 or both: the maximum number
                      of addresses per namespace'
                    rule: has(self.ipv4) || has(self.ipv6)
                maxItems: 128
                type: array
                x-kubernetes-list-type: atomic
              serviceAllocation:
                description: |-
                  serviceAllocation restricts the pool to certain namespaces and Services. If both are specified, a Service must
                  match both. Matching Services prefer this pool to unrestricted ones. By default, any Service may use the pool.
                properties:
                  namespaceSelectors:
                    description: |-
                      namespaceSelectors selects namespaces by label, in addition to those listed in namespaces. A namespace must match
                      at least one selector.
                    items:
                      description: |-
                        LabelSelector selects objects that match all of matchLabels and matchExpressions. An empty selector matches
                        everything.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label requirements.
                            An object must meet all of them.
                          items:
                            description: LabelSelectorRequirement is a condition on
                              one label.
                            properties:
                              key:
                                description: key is the label key that the requirement
                                  applies to.
                                maxLength: 317
                                pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$
                                type: string
                              operator:
                                description: |-
                                  operator is the test applied to the label. In and NotIn compare its value with values. Exists and DoesNotExist
                                  check whether it is present.
                                enum:
                                - In
                                - NotIn
                                - Exists
                                - DoesNotExist
                                type: string
                              values:
                                description: |-
                                  values lists the label values to compare with. It is required for In and NotIn, and must be empty for Exists and
                                  DoesNotExist.
                                items:
                                  maxLength: 63
                                  pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                                  type: string
                                maxItems: 1024
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - key
                            - operator
                            type: object
                            x-kubernetes-validations:
                            - fieldPath: .values
                              messageExpression: '''values is empty, but operator
                                '' + self.operator + '' of key '' + self.key + ''
                                requires values: list at least one, or use Exists
                                or DoesNotExist'''
                              rule: '!(self.operator in [''In'', ''NotIn'']) || (has(self.values)
                                && size(self.values) > 0)'
                            - fieldPath: .values
                              messageExpression: '''values is set, but operator ''
                                + self.operator + '' of key '' + self.key + '' takes
                                none: remove values, or use In or NotIn'''
                              rule: '!(self.operator in [''Exists'', ''DoesNotExist''])
                                || !has(self.values) || size(self.values) == 0'
                          maxItems: 64
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: matchLabels is a map of label keys to values.
                            An object must have all of these labels.
                          maxProperties: 64
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    maxItems: 128
                    type: array
                    x-kubernetes-list-type: atomic
                  namespaces:
                    description: |-
                      namespaces lists the names of the namespaces whose Services may use the pool. If both namespaces and
                      namespaceSelectors are empty, all namespaces are allowed.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 1000
                    type: array
                    x-kubernetes-list-type: atomic
                  priority:
                    description: |-
                      priority determines which pool is tried first when several match a Service. Lower values are tried first,
                      starting at 1. Defaults to 0, which is tried after all other priorities.
                    minimum: 0
                    type: integer
                  serviceSelectors:
                    description: |-
                      serviceSelectors restricts the pool to Services that match at least one selector. If empty, all Services in the
                      allowed namespaces may use it.
                    items:
                      description: |-
                        LabelSelector selects objects that match all of matchLabels and matchExpressions. An empty selector matches
                        everything.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label requirements.
                            An object must meet all of them.
                          items:
                            description: LabelSelectorRequirement is a condition on
                              one label.
                            properties:
                              key:
                                description: key is the label key that the requirement
                                  applies to.
                                maxLength: 317
                                pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$
                                type: string
                              operator:
                                description: |-
                                  operator is the test applied to the label. In and NotIn compare its value with values. Exists and DoesNotExist
                                  check whether it is present.
                                enum:
                                - In
                                - NotIn
                                - Exists
                                - DoesNotExist
                                type: string
                              values:
                                description: |-
                                  values lists the label values to compare with. It is required for In and NotIn, and must be empty for Exists and
                                  DoesNotExist.
                                items:
                                  maxLength: 63
                                  pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                                  type: string
                                maxItems: 1024
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - key
                            - operator
                            type: object
                            x-kubernetes-validations:
                            - fieldPath: .values
                              messageExpression: '''values is empty, but operator
                                '' + self.operator + '' of key '' + self.key + ''
                                requires values: list at least one, or use Exists
                                or DoesNotExist'''
                              rule: '!(self.operator in [''In'', ''NotIn'']) || (has(self.values)
                                && size(self.values) > 0)'
                            - fieldPath: .values
                              messageExpression: '''values is set, but operator ''
                                + self.operator + '' of key '' + self.key + '' takes
                                none: remove values, or use In or NotIn'''
                              rule: '!(self.operator in [''Exists'', ''DoesNotExist''])
                                || !has(self.values) || size(self.values) == 0'
                          maxItems: 64
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: matchLabels is a map of label keys to values.
                            An object must have all of these labels.
                          maxProperties: 64
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    maxItems: 128
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              sharing:
                default: Cluster
                description: |-
                  sharing determines which Services may share an address by using the same metallb.io/allow-shared-ip key. With
                  Cluster, a Service in any namespace can join if it knows or guesses the key. With Namespace, the Services must be
                  in the same namespace. A change does not affect Services that already share an address. Defaults to Cluster.
                enum:
                - Cluster
                - Namespace
                type: string
            type: object
            x-kubernetes-validations:
            - message: a pool needs exactly one of addresses, ipv6Prefix and dhcp
              rule: '[has(self.addresses), has(self.ipv6Prefix), has(self.dhcp)].exists_one(x,
                x)'
          status:
            description: status reports whether the pool is valid, and how many of
              its addresses are in use.
            properties:
              accepted:
                description: |-
                  accepted is the last valid version of the spec. If an edit makes the spec unusable, Herald keeps using this
                  version.
                properties:
                  aggregates:
                    description: |-
                      aggregates lists the prefixes within which this version aggregates routes. It is set only for a BGPAdvertisement
                      that uses aggregation.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  generation:
                    description: generation is the metadata.generation of this version.
                    format: int64
                    type: integer
                  spec:
                    description: |-
                      spec is the accepted spec, encoded as JSON. Community aliases are replaced by their values, and passwords are
                      omitted.
                    type: string
                type: object
              assignedIPv4:
                description: assignedIPv4 is the number of IPv4 addresses that are
                  assigned to Services.
                format: int64
                type: integer
              assignedIPv6:
                description: assignedIPv6 is the number of IPv6 addresses that are
                  assigned to Services.
                format: int64
                type: integer
              availableIPv4:
                description: availableIPv4 is the number of IPv4 addresses that are
                  free to be assigned.
                format: int64
                type: integer
              availableIPv6:
                description: |-
                  availableIPv6 is the number of IPv6 addresses that are free to be assigned, capped at the maximum value of an
                  int64.
                format: int64
                type: integer
              conditions:
                description: |-
                  conditions contains the Valid condition, which reports whether Herald can use the object and explains any problem
                  with it.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              dhcp:
                description: dhcp reports the pool's DHCP leases. It is set only if
                  spec.dhcp is set.
                properties:
                  clients:
                    description: |-
                      clients lists the nodes, at most three, that send DHCP requests for the pool. If there are several, a lease is
                      used only after two of them have reported the same address.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  leases:
                    description: leases lists the pool's leases, both granted and
                      pending.
                    items:
                      description: Lease is the DHCP lease of one Service, granted
                        or pending.
                      properties:
                        address:
                          description: address is the leased IP address. It is empty
                            until the lease is granted.
                          type: string
                        mac:
                          description: |-
                            mac is the MAC address that Herald generates to identify the Service to the DHCP server. Use it to configure a
                            static lease on the server.
                          type: string
                        problem:
                          description: problem describes why the last DHCP request
                            failed. It is empty if the request succeeded.
                          type: string
                        server:
                          description: server is the IP address of the DHCP server
                            that granted the lease.
                          type: string
                        service:
                          description: service is the Service for which the lease
                            is requested, as namespace/name.
                          type: string
                        since:
                          description: since is the time at which the lease was last
                            granted or renewed.
                          format: date-time
                          type: string
                        unconfirmed:
                          description: |-
                            unconfirmed is an address that one node has obtained and a second node has yet to confirm. It is set only in the
                            status of an IPAddressPool.
                          type: string
                        until:
                          description: until is the time at which the lease expires
                            unless it is renewed.
                          format: date-time
                          type: string
                      required:
                      - mac
                      - service
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              ipv6Prefix:
                description: |-
                  ipv6Prefix reports the IPv6 prefix from which the pool assigns addresses. It is set only if spec.ipv6Prefix is
                  set.
                properties:
                  current:
                    description: current is the /64 prefix from which the pool assigns
                      addresses. It is empty until a prefix has been found.
                    type: string
                  old:
                    description: old is the previous prefix. It is set after a prefix
                      change, while Services may keep their addresses in it.
                    type: string
                  oldUntil:
                    description: oldUntil is the latest time at which Services lose
                      their addresses in the old prefix.
                    format: date-time
                    type: string
                  unused:
                    description: unused lists the other prefixes that the nodes have,
                      from which the pool assigns no addresses.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              reservedIPv4:
                description: reservedIPv4 is the number of IPv4 addresses that IPReservations
                  hold and no Service uses.
                format: int64
                type: integer
              reservedIPv6:
                description: reservedIPv6 is the number of IPv6 addresses that IPReservations
                  hold and no Service uses.
                format: int64
                type: integer
              usedIPv4:
                description: usedIPv4 is the number of assigned IPv4 addresses out
                  of the total, such as "3/16", for display by kubectl get.
                type: string
              usedIPv6:
                description: usedIPv6 is the number of assigned IPv6 addresses out
                  of the total, such as "3/16", for display by kubectl get.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
