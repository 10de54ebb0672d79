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
        description: IPAddressPool provides IPs for LoadBalancer Services.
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
            description: spec is the desired state.
            properties:
              addresses:
                description: |-
                  addresses lists IPv4 or IPv6 CIDRs (192.0.2.0/24) or ranges (192.0.2.10-192.0.2.20). They must not overlap,
                  even across pools.
                items:
                  maxLength: 90
                  type: string
                  x-kubernetes-validations:
                  - messageExpression: '''addresses: "'' + self + ''" is neither a prefix nor a range: write '' + (isIP(self.trim()) ? self.trim() + (self.contains('':'') ? ''/128'' : ''/32'') + '' for one address'' : ''it like 192.0.2.0/24 or 192.0.2.10-192.0.2.20'')'
                    rule: '(self.contains(''-'') ? size(self.split(''-'', 3)) == 2 && self.split(''-'', 3).all(p, isIP(p.trim())) : isCIDR(self.trim()))'
                  - messageExpression: '''addresses: "'' + self + ''" starts and ends in different families: write one range of IPv4 and one of IPv6'''
                    rule: '!self.contains(''-'') || !(self.contains(''-'') ? size(self.split(''-'', 3)) == 2 && self.split(''-'', 3).all(p, isIP(p.trim())) : isCIDR(self.trim())) || ip(self.split(''-'', 2)[0].trim()).family() == ip(self.split(''-'', 2)[1].trim()).family()'
                  - messageExpression: '''addresses: "'' + self + ''" ends before it starts: write it as '' + self.split(''-'', 2)[1].trim() + ''-'' + self.split(''-'', 2)[0].trim()'
                    rule: '!self.contains(''-'') || !(self.contains(''-'') ? size(self.split(''-'', 3)) == 2 && self.split(''-'', 3).all(p, isIP(p.trim())) : isCIDR(self.trim())) || [string(ip(self.split(''-'', 2)[0].trim().contains('':'') ? self.split(''-'', 2)[0].trim() : ''64:ff9b::'' + self.split(''-'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self.split(''-'', 2)[0].trim().contains('':'') ? 6u : 4u]).all(f, [string(ip(self.split(''-'', 2)[1].trim().contains('':'') ? self.split(''-'', 2)[1].trim() : ''64:ff9b::'' + self.split(''-'', 2)[1].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self.split(''-'', 2)[1].trim().contains('':'') ? 6u : 4u]).all(l, (f[0] < l[0] || (f[0] == l[0] && f[1] <= l[1]))))'
                maxItems: 1000
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - messageExpression: '[[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].filter(i, i < size(self)).map(i, self[i].contains(''-'') ? [string(ip(self[i].split(''-'', 2)[0].trim().contains('':'') ? self[i].split(''-'', 2)[0].trim() : ''64:ff9b::'' + self[i].split(''-'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''-'', 2)[0].trim().contains('':'') ? 6u : 4u])[0] : [(self[i].contains('':'') ? 128 : 32) - cidr(self[i].trim()).prefixLength()].map(b, [string(ip(self[i].split(''/'', 2)[0].trim().contains('':'') ? self[i].split(''/'', 2)[0].trim() : ''64:ff9b::'' + self[i].split(''/'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''/'', 2)[0].trim().contains('':'') ? 6u : 4u]).map(n, [b <= 64 ? n[0] : (b == 128 ? 0u : n[0] - n[0] % ([1u, 65536u, 4294967296u, 281474976710656u][(b - 64) / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][(b - 64) % 16])), b >= 64 ? 0u : n[1] - n[1] % ([1u, 65536u, 4294967296u, 281474976710656u][b / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][b % 16]), n[2]])[0])[0])].map(s, [[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].filter(i, i < size(self)).map(i, self[i].contains(''-'') ? [string(ip(self[i].split(''-'', 2)[1].trim().contains('':'') ? self[i].split(''-'', 2)[1].trim() : ''64:ff9b::'' + self[i].split(''-'', 2)[1].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''-'', 2)[1].trim().contains('':'') ? 6u : 4u])[0] : [(self[i].contains('':'') ? 128 : 32) - cidr(self[i].trim()).prefixLength()].map(b, [string(ip(self[i].split(''/'', 2)[0].trim().contains('':'') ? self[i].split(''/'', 2)[0].trim() : ''64:ff9b::'' + self[i].split(''/'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''/'', 2)[0].trim().contains('':'') ? 6u : 4u]).map(n, [b <= 64 ? n[0] : (b == 128 ? 18446744073709551615u : n[0] - n[0] % ([1u, 65536u, 4294967296u, 281474976710656u][(b - 64) / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][(b - 64) % 16]) + ([1u, 65536u, 4294967296u, 281474976710656u][(b - 64) / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][(b - 64) % 16] - 1u)), b >= 64 ? 18446744073709551615u : n[1] - n[1] % ([1u, 65536u, 4294967296u, 281474976710656u][b / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][b % 16]) + ([1u, 65536u, 4294967296u, 281474976710656u][b / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][b % 16] - 1u), n[2]])[0])[0])].map(e, [[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].filter(i, i < size(s) && ![s[i]].all(f, [e[i]].all(l, !(f[0] < l[0] || (f[0] == l[0] && f[1] <= l[1])) || s.exists_one(y, y[2] == f[2] && (f[0] < y[0] || (f[0] == y[0] && f[1] <= y[1])) && (y[0] < l[0] || (y[0] == l[0] && y[1] <= l[1]))))))[0]].map(i, ''addresses: "'' + self[i] + ''" overlaps with "'' + self[[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].filter(j, j < size(s) && j != i && s[j][2] == s[i][2] && (s[i][0] < s[j][0] || (s[i][0] == s[j][0] && s[i][1] <= s[j][1])) && (s[j][0] < e[i][0] || (s[j][0] == e[i][0] && s[j][1] <= e[i][1])))[0]] + ''": remove one of them, or change them so that no address is in both'')[0])[0])[0]'
                  rule: 'size(self) > 150 || !self.all(a, (a.contains(''-'') ? size(a.split(''-'', 3)) == 2 && a.split(''-'', 3).all(p, isIP(p.trim())) : isCIDR(a.trim()))) || [[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].filter(i, i < size(self)).map(i, self[i].contains(''-'') ? [string(ip(self[i].split(''-'', 2)[0].trim().contains('':'') ? self[i].split(''-'', 2)[0].trim() : ''64:ff9b::'' + self[i].split(''-'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''-'', 2)[0].trim().contains('':'') ? 6u : 4u])[0] : [(self[i].contains('':'') ? 128 : 32) - cidr(self[i].trim()).prefixLength()].map(b, [string(ip(self[i].split(''/'', 2)[0].trim().contains('':'') ? self[i].split(''/'', 2)[0].trim() : ''64:ff9b::'' + self[i].split(''/'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''/'', 2)[0].trim().contains('':'') ? 6u : 4u]).map(n, [b <= 64 ? n[0] : (b == 128 ? 0u : n[0] - n[0] % ([1u, 65536u, 4294967296u, 281474976710656u][(b - 64) / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][(b - 64) % 16])), b >= 64 ? 0u : n[1] - n[1] % ([1u, 65536u, 4294967296u, 281474976710656u][b / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][b % 16]), n[2]])[0])[0])].map(s, [[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].filter(i, i < size(self)).map(i, self[i].contains(''-'') ? [string(ip(self[i].split(''-'', 2)[1].trim().contains('':'') ? self[i].split(''-'', 2)[1].trim() : ''64:ff9b::'' + self[i].split(''-'', 2)[1].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''-'', 2)[1].trim().contains('':'') ? 6u : 4u])[0] : [(self[i].contains('':'') ? 128 : 32) - cidr(self[i].trim()).prefixLength()].map(b, [string(ip(self[i].split(''/'', 2)[0].trim().contains('':'') ? self[i].split(''/'', 2)[0].trim() : ''64:ff9b::'' + self[i].split(''/'', 2)[0].trim()))].map(t, (t.startsWith(''::'') ? ''0'' : '''') + t + (t.endsWith(''::'') ? ''0'' : '''')).map(t, t.replace(''::'', '':'' + ''0:0:0:0:0:0:0:''.substring(0, 2 * (8 - size(t) + size(t.replace('':'', '''')))))).map(t, t.split('':'', 8).map(h, (''000'' + h).substring(size(h) - 1)).map(h, uint(''0123456789abcdef''.indexOf(h.substring(0, 1)) * 4096 + ''0123456789abcdef''.indexOf(h.substring(1, 2)) * 256 + ''0123456789abcdef''.indexOf(h.substring(2, 3)) * 16 + ''0123456789abcdef''.indexOf(h.substring(3, 4))))).map(g, [((g[0] * 65536u + g[1]) * 65536u + g[2]) * 65536u + g[3], ((g[4] * 65536u + g[5]) * 65536u + g[6]) * 65536u + g[7], self[i].split(''/'', 2)[0].trim().contains('':'') ? 6u : 4u]).map(n, [b <= 64 ? n[0] : (b == 128 ? 18446744073709551615u : n[0] - n[0] % ([1u, 65536u, 4294967296u, 281474976710656u][(b - 64) / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][(b - 64) % 16]) + ([1u, 65536u, 4294967296u, 281474976710656u][(b - 64) / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][(b - 64) % 16] - 1u)), b >= 64 ? 18446744073709551615u : n[1] - n[1] % ([1u, 65536u, 4294967296u, 281474976710656u][b / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][b % 16]) + ([1u, 65536u, 4294967296u, 281474976710656u][b / 16] * [1u, 2u, 4u, 8u, 16u, 32u, 64u, 128u, 256u, 512u, 1024u, 2048u, 4096u, 8192u, 16384u, 32768u][b % 16] - 1u), n[2]])[0])[0])].map(e, [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149].all(i, i >= size(s) || [s[i]].all(f, [e[i]].all(l, !(f[0] < l[0] || (f[0] == l[0] && f[1] <= l[1])) || s.exists_one(y, y[2] == f[2] && (f[0] < y[0] || (f[0] == y[0] && f[1] <= y[1])) && (y[0] < l[0] || (y[0] == l[0] && y[1] <= l[1])))))))[0])[0]'
              allowEgress:
                description: allowEgress permits the heraldlb.io/egress annotation
                  (SNAT to the LoadBalancer IP).
                type: boolean
              autoAssign:
                default: true
                description: autoAssign serves Services that do not request this pool.
                type: boolean
              avoidBuggyIPs:
                default: false
                description: avoidBuggyIPs skips IPv4 addresses ending in .0 or .255.
                type: boolean
              dhcp:
                description: dhcp leases IPv4 addresses instead of using addresses.
                properties:
                  maxLeases:
                    default: 32
                    description: maxLeases limits the number of leases.
                    format: int32
                    maximum: 250
                    minimum: 1
                    type: integer
                  subnet:
                    description: subnet is the node CIDR to lease from. Defaults to
                      the default route's interface.
                    maxLength: 18
                    type: string
                    x-kubernetes-validations:
                    - message: must be an IPv4 subnet such as 192.168.2.0/24
                      rule: isCIDR(self) && cidr(self).ip().family() == 4
                type: object
              ipv6Prefix:
                description: ipv6Prefix tracks a dynamic prefix instead of addresses.
                  Services keep their suffixes.
                properties:
                  keepOldFor:
                    default: 2h
                    description: keepOldFor limits how long old addresses outlive
                      a prefix change.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration such as 30m or 2h
                      rule: self.matches('^([0-9]{1,5}[hms])+$')
                  suffixes:
                    description: suffixes are the last 64 bits, as a range (::1:1-::1:ff)
                      or prefix (::1:0/120).
                    maxLength: 90
                    type: string
                    x-kubernetes-validations:
                    - message: 'suffixes are the last 64 bits of addresses: use a
                        range such as ::1:1-::1:ff'
                      rule: self.startsWith('::')
                  within:
                    default: 2000::/3
                    description: within restricts the prefix, for example to your
                      ISP's allocation.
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
                  quotas limits used and reserved IPs per namespace. Name matches override selectors, which override catch-all
                  quotas; ties use the lower limit. Existing IPs are kept.
                items:
                  description: |-
                    NamespaceQuota is how many addresses of a pool a namespace may hold. Without
                    namespaces and namespaceSelectors it is for every namespace, each on its own.
                  properties:
                    ipv4:
                      description: ipv4 is the IPv4 limit, if any.
                      format: int32
                      minimum: 0
                      type: integer
                    ipv6:
                      description: ipv6 is the IPv6 limit, if any.
                      format: int32
                      minimum: 0
                      type: integer
                    namespaceSelectors:
                      description: namespaceSelectors adds namespaces by label.
                      items:
                        description: |-
                          LabelSelector selects objects that match all of matchLabels and matchExpressions. An empty selector matches
                          everything.
                        properties:
                          matchExpressions:
                            description: matchExpressions holds requirements on single
                              labels.
                            items:
                              description: LabelSelectorRequirement is a condition
                                on one label.
                              properties:
                                key:
                                  description: key is the label key.
                                  maxLength: 317
                                  pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$
                                  type: string
                                operator:
                                  description: |-
                                    operator is In or NotIn (the label's value is, or is not, one of
                                    values), Exists or DoesNotExist (no values).
                                  enum:
                                  - In
                                  - NotIn
                                  - Exists
                                  - DoesNotExist
                                  type: string
                                values:
                                  description: values are the values In and NotIn
                                    compare with.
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
                            description: matchLabels holds the labels and values an
                              object must have.
                            maxProperties: 64
                            type: object
                        type: object
                        x-kubernetes-map-type: atomic
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    namespaces:
                      description: namespaces are names of namespaces.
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
                description: serviceAllocation restricts the pool to matching Services,
                  which prefer it.
                properties:
                  namespaceSelectors:
                    description: namespaceSelectors adds namespaces by label.
                    items:
                      description: |-
                        LabelSelector selects objects that match all of matchLabels and matchExpressions. An empty selector matches
                        everything.
                      properties:
                        matchExpressions:
                          description: matchExpressions holds requirements on single
                            labels.
                          items:
                            description: LabelSelectorRequirement is a condition on
                              one label.
                            properties:
                              key:
                                description: key is the label key.
                                maxLength: 317
                                pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$
                                type: string
                              operator:
                                description: |-
                                  operator is In or NotIn (the label's value is, or is not, one of
                                  values), Exists or DoesNotExist (no values).
                                enum:
                                - In
                                - NotIn
                                - Exists
                                - DoesNotExist
                                type: string
                              values:
                                description: values are the values In and NotIn compare
                                  with.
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
                          description: matchLabels holds the labels and values an
                            object must have.
                          maxProperties: 64
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    maxItems: 128
                    type: array
                    x-kubernetes-list-type: atomic
                  namespaces:
                    description: namespaces are names of namespaces.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 1000
                    type: array
                    x-kubernetes-list-type: atomic
                  priority:
                    description: priority orders eligible pools, lowest first. 0 means
                      last.
                    minimum: 0
                    type: integer
                  serviceSelectors:
                    description: serviceSelectors selects Services matching any selector.
                    items:
                      description: |-
                        LabelSelector selects objects that match all of matchLabels and matchExpressions. An empty selector matches
                        everything.
                      properties:
                        matchExpressions:
                          description: matchExpressions holds requirements on single
                            labels.
                          items:
                            description: LabelSelectorRequirement is a condition on
                              one label.
                            properties:
                              key:
                                description: key is the label key.
                                maxLength: 317
                                pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$
                                type: string
                              operator:
                                description: |-
                                  operator is In or NotIn (the label's value is, or is not, one of
                                  values), Exists or DoesNotExist (no values).
                                enum:
                                - In
                                - NotIn
                                - Exists
                                - DoesNotExist
                                type: string
                              values:
                                description: values are the values In and NotIn compare
                                  with.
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
                          description: matchLabels holds the labels and values an
                            object must have.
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
                  sharing scopes metallb.io/allow-shared-ip keys to the Cluster or a Namespace. Anyone in scope who guesses a
                  key can use it. Existing sharing is kept.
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
            description: status is the observed state.
            properties:
              accepted:
                description: accepted is the version in effect. It stays in effect
                  after an invalid edit.
                properties:
                  aggregates:
                    description: aggregates lists the prefixes within which a BGPAdvertisement
                      aggregates routes.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  generation:
                    description: generation is the metadata.generation of this version.
                    format: int64
                    type: integer
                  spec:
                    description: spec is the spec as JSON, with community aliases
                      resolved and without any password.
                    type: string
                type: object
              assignedIPv4:
                description: assignedIPv4 counts used IPv4 addresses.
                format: int64
                type: integer
              assignedIPv6:
                description: assignedIPv6 counts used IPv6 addresses.
                format: int64
                type: integer
              availableIPv4:
                description: availableIPv4 counts free IPv4 addresses.
                format: int64
                type: integer
              availableIPv6:
                description: availableIPv6 counts free IPv6 addresses.
                format: int64
                type: integer
              conditions:
                description: conditions contains Valid.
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
                description: dhcp lists the leases of the pool.
                properties:
                  clients:
                    description: clients lists up to three requesting nodes. Two must
                      agree.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  leases:
                    description: leases lists granted and pending leases.
                    items:
                      description: Lease is the DHCP lease of one Service, granted
                        or pending.
                      properties:
                        address:
                          description: address is empty until granted.
                          type: string
                        mac:
                          description: mac is the generated MAC address, for static
                            leases.
                          type: string
                        problem:
                          description: problem is the last error.
                          type: string
                        server:
                          description: server is the DHCP server's IP.
                          type: string
                        service:
                          description: service is namespace/name.
                          type: string
                        since:
                          description: since is the last grant or renewal.
                          format: date-time
                          type: string
                        unconfirmed:
                          description: unconfirmed is an address awaiting a second
                            node's confirmation.
                          type: string
                        until:
                          description: until is the expiry time.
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
                description: ipv6Prefix reports the tracked prefix.
                properties:
                  current:
                    description: current is the active prefix.
                    type: string
                  old:
                    description: old is the previous prefix, while in use.
                    type: string
                  oldUntil:
                    description: oldUntil is when it expires at the latest.
                    format: date-time
                    type: string
                  unused:
                    description: unused lists the nodes' other prefixes.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              reservedIPv4:
                description: reservedIPv4 counts reserved, unused IPv4 addresses.
                format: int64
                type: integer
              reservedIPv6:
                description: reservedIPv6 counts reserved, unused IPv6 addresses.
                format: int64
                type: integer
              usedIPv4:
                description: usedIPv4 is "assigned/total".
                type: string
              usedIPv6:
                description: usedIPv6 is "assigned/total".
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
