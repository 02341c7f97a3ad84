why: For a built-in kind, only the list has kind and apiVersion. The lab also set them in each item.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /api/v1/namespaces/{ns}/configmaps
  body:
    metadata:
      name: a
    data:
      k: '1'
- do: GET /api/v1/namespaces/{ns}/configmaps
- do: POST /apis/argoproj.io/v1alpha1/namespaces/{ns}/applications
  body:
    apiVersion: argoproj.io/v1alpha1
    kind: Application
    metadata:
      name: a
    spec:
      project: default
- do: GET /apis/argoproj.io/v1alpha1/namespaces/{ns}/applications
