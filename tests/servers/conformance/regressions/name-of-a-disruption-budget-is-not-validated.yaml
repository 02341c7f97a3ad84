why: Its labels are validated, and so are a negative number, and minAvailable together with maxUnavailable.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets
  body:
    metadata:
      name: Bad_Name
    spec:
      minAvailable: 1
      selector:
        matchLabels:
          run: '{ns}'
- do: POST /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets
  body:
    metadata:
      name: a
      labels:
        t: not a label!
    spec:
      minAvailable: 1
      selector:
        matchLabels:
          run: '{ns}'
- do: POST /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets
  body:
    metadata:
      name: b
    spec:
      minAvailable: 1
      maxUnavailable: 1
- do: POST /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets
  body:
    metadata:
      name: b
    spec:
      minAvailable: -1
