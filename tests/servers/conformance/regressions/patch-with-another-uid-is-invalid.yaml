why: The status is 422, because the UID is immutable. For a PUT, it is 409.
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
- do: PATCH /api/v1/namespaces/{ns}/configmaps/a
  body:
    metadata:
      uid: 00000000-0000-4000-8000-000000000001
  content: application/merge-patch+json
- do: PUT /api/v1/namespaces/{ns}/configmaps/a
  body:
    metadata:
      name: a
      uid: 00000000-0000-4000-8000-000000000001
