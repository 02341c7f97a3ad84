"""The Kubernetes API without a socket. `serve.py` takes a request, and returns a response or a watch."""
