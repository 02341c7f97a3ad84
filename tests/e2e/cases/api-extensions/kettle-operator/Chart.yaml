# helm install kettle-operator DIRECTORY -n kettle-system --create-namespace; then create a Kettle with spec.litres: 1 there.
# As in kube-prometheus-stack and ingress-nginx, one hook Job makes the certificate, and another writes the caBundle.
# Right: Talos refuses a Kettle with 0 litres, accepts another, and `helm upgrade` works there.
apiVersion: v2
name: kettle-operator
version: 1.0.0
