---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: communities.metallb.io
spec:
  conversion:
    strategy: None
  group: metallb.io
  names:
    kind: Community
    listKind: CommunityList
    plural: communities
    singular: community
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.communities[*].name
      name: Communities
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
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: Community defines names for BGP communities, which BGPAdvertisements
          can use in place of the numeric values.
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
            description: spec defines the community aliases.
            properties:
              communities:
                description: communities lists the aliases. Each name must be unique
                  across all Community objects.
                items:
                  description: CommunityAlias names one community.
                  properties:
                    name:
                      description: name is the name by which BGPAdvertisements refer
                        to the community. It must be set.
                      maxLength: 128
                      type: string
                    value:
                      description: value is the BGP community, in standard (64512:100)
                        or large (large:64512:1:2) format. It must be set.
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                      - messageExpression: '''value "'' + self + ''" is not a valid
                          community: use n:n with numbers up to 65535, or large:n:n:n
                          with numbers up to 4294967295'''
                        rule: (self.matches('^[0-9]{1,9}:[0-9]{1,9}$') && self.split(':').all(n,
                          int(n) <= 65535)) || (self.matches('^large(:[0-9]{1,10}){3}$')
                          && self.substring(6).split(':').all(n, int(n) <= 4294967295))
                  type: object
                  x-kubernetes-validations:
                  - fieldPath: .name
                    message: 'name is missing: set the alias that BGPAdvertisements
                      will use'
                    rule: has(self.name) && size(self.name) > 0
                  - fieldPath: .value
                    message: 'value is missing: use n:n with numbers up to 65535,
                      or large:n:n:n with numbers up to 4294967295'
                    rule: has(self.value)
                maxItems: 200
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - messageExpression: 'self.map(a, has(a.name) && !self.exists_one(b,
                    has(b.name) && a.name == b.name), ''communities: the name "''
                    + a.name + ''" is duplicated: remove or rename one entry'')[0]'
                  rule: self.all(a, !has(a.name) || self.exists_one(b, has(b.name)
                    && a.name == b.name))
            type: object
          status:
            description: status reports whether the aliases are valid.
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
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
