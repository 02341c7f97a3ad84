why: A new object has no empty labels, annotations or finalizers.
steps:
- do: POST /api/v1/namespaces
  body: {metadata: {name: '{ns}'}}
- do: POST /api/v1/namespaces/{ns}/configmaps
  body: {metadata: {name: a, labels: {}, annotations: {}, finalizers: []}}
- do: GET /api/v1/namespaces/{ns}/configmaps
