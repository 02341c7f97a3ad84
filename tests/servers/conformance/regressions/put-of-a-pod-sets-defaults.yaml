why: A PUT sets the same defaults as a POST.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /api/v1/namespaces/{ns}/pods
  body:
    metadata:
      name: a
      labels:
        run: '{ns}'
    spec:
      containers:
      - name: c
        image: registry.example/app:1
- do: PUT /api/v1/namespaces/{ns}/pods/a
  body:
    metadata:
      name: a
      labels:
        t: x
    spec:
      containers:
      - name: c
        image: registry.example/app:1
