why: It has a deletion timestamp without deletionGracePeriodSeconds.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: DELETE /api/v1/namespaces/{ns}
