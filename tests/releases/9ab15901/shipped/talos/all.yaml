# Patch for the machine configuration of all machines. The chart platform/volsync has MutatingAdmissionPolicies, one of which mounts the backup
# repository. Kubernetes 1.35 serves them only with these settings.
cluster:
  apiServer:
    extraArgs:
      feature-gates: MutatingAdmissionPolicy=true
      runtime-config: admissionregistration.k8s.io/v1beta1=true
