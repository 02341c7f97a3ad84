# yaml-language-server: $schema=../docs/plan.schema.json
# Weeks 2 and 3. Ingress, certificates and monitoring come before the apps, because the apps need them. Some charts contain their own namespace, which
# Helm accepts only with --take-ownership (Helm 3.17 or newer).
goal: The platform runs on Talos, and the first apps have moved
needs: { phase/1-bootstrap-talos: soaking }

do:
  - task: install-crds # before the components that use them
    needs: { task/install-cilium: done }
    run:
      - [kubectl, --context, "{target}", apply, --server-side, --kustomize, "https://github.com/kubernetes-csi/external-snapshotter/client/config/crd?ref=v8.2.0"]
      - [kubectl, --context, "{target}", apply, --server-side, --kustomize, "https://github.com/kubernetes-csi/external-snapshotter/deploy/kubernetes/snapshot-controller?ref=v8.2.0"]
      - [kubectl, --context, "{target}", apply, --server-side, --filename, "https://raw.githubusercontent.com/prometheus-operator/prometheus-operator/v0.82.2/example/prometheus-operator-crd/monitoring.coreos.com_podmonitors.yaml"]
      - [kubectl, --context, "{target}", apply, --server-side, --filename, "https://raw.githubusercontent.com/prometheus-operator/prometheus-operator/v0.82.2/example/prometheus-operator-crd/monitoring.coreos.com_prometheusrules.yaml"]
      - [kubectl, --context, "{target}", apply, --server-side, --filename, "https://raw.githubusercontent.com/prometheus-operator/prometheus-operator/v0.82.2/example/prometheus-operator-crd/monitoring.coreos.com_servicemonitors.yaml"]
      - [kubectl, --context, "{target}", apply, --server-side, --filename, "https://raw.githubusercontent.com/rook/rook/v1.19.1/deploy/examples/crds.yaml"]
      - [kubectl, --context, "{target}", apply, --server-side, --filename, "https://github.com/cert-manager/cert-manager/releases/download/v1.19.3/cert-manager.crds.yaml"]
    done: [kubectl, --context, "{target}", wait, --for=condition=Established, crd/volumesnapshots.snapshot.storage.k8s.io, crd/servicemonitors.monitoring.coreos.com, crd/cephclusters.ceph.rook.io, crd/clusterissuers.cert-manager.io, --timeout=5s]
  - task: seed-ceph-access # before Rook, which needs the Secrets and the list of monitors that K3s has
  - - task: install-rook-external # without pools: the operator on K3s configures them
      needs: { task/install-crds: done, task/seed-ceph-access: done }
      run:
        - [kubectl, --context, "{target}", apply, --server-side, --filename, "{plan}/talos/storage.yaml"] # first, because `done` does not read it
        - [helm, upgrade, --install, rook-ceph, "{repo}/system/rook-ceph", --dependency-update, --namespace, rook-ceph, --create-namespace, --take-ownership, --set-json, "rook-ceph-cluster.cephBlockPools=[]", --set-json, "rook-ceph-cluster.cephObjectStores=[]", --kube-context, "{target}"]
      done: [kubectl, --context, "{target}", --namespace=rook-ceph, wait, "--for=jsonpath={.status.phase}=Connected", cephcluster/rook-ceph, --timeout=5s]
      timeout: 15m
    - task: install-nfs-csi # without its snapshot controller, because install-crds has installed one
      run: [helm, upgrade, --install, nfs-csi, "{repo}/system/nfs-csi", --dependency-update, --namespace, nfs-csi, --create-namespace, --take-ownership, --set, csi-driver-nfs.externalSnapshotter.enabled=false, --kube-context, "{target}"]
      done: [kubectl, --context, "{target}", --namespace=nfs-csi, wait, --for=condition=Available, deployment, --all, --timeout=5s]
  - task: storage-carries-a-write # writes, takes a snapshot, restores it, and removes everything again
    needs: { task/install-rook-external: done }
  - task: seed-global-secrets # before external-secrets, which generates new passwords if there are none
  - task: install-external-secrets
    needs: { task/seed-global-secrets: done }
    run: [helm, upgrade, --install, external-secrets, "{repo}/platform/external-secrets", --dependency-update, --namespace, external-secrets, --create-namespace, --kube-context, "{target}"]
    done: [kubectl, --context, "{target}", --namespace=external-secrets, wait, --for=condition=Available, deployment, --all, --timeout=5s]
  - task: seed-tls-secrets # before cert-manager, which would request 31 new certificates
  - - task: install-cert-manager # first without the ClusterIssuer, which its webhook has to accept
      needs: { task/install-crds: done, task/seed-tls-secrets: done }
      run:
        - [helm, upgrade, --install, cert-manager, cert-manager, --repo, "https://charts.jetstack.io", --version, v1.19.3, --namespace, cert-manager, --create-namespace, --take-ownership, --set, crds.enabled=true, --kube-context, "{target}", --wait]
        - [helm, upgrade, --install, cert-manager, "{repo}/system/cert-manager", --dependency-update, --namespace, cert-manager, --take-ownership, --kube-context, "{target}", --wait]
      done: [kubectl, --context, "{target}", get, clusterissuer/letsencrypt-prod] # applied last
    - task: install-ingress-nginx
      run: [helm, upgrade, --install, ingress-nginx, "{repo}/system/ingress-nginx", --dependency-update, --namespace, ingress-nginx, --create-namespace, --kube-context, "{target}"]
      done: [kubectl, --context, "{target}", --namespace=ingress-nginx, wait, --for=condition=Available, deployment, --all, --timeout=5s]
    - task: install-metrics-server
      run: [helm, upgrade, --install, metrics-server, "{repo}/system/metrics-server", --dependency-update, --namespace, metrics-server, --create-namespace, --kube-context, "{target}"]
      done: [kubectl, --context, "{target}", --namespace=metrics-server, wait, --for=condition=Available, deployment, --all, --timeout=5s]
    - task: install-kured
      run: [helm, upgrade, --install, kured, "{repo}/system/kured", --dependency-update, --namespace, kured, --create-namespace, --take-ownership, --kube-context, "{target}"]
      done: [kubectl, --context, "{target}", --namespace=kured, rollout, status, daemonset/kured, --timeout=5s]
  - task: install-intel-gpu # first only the operator, whose webhook needs a certificate and has to accept the GpuDevicePlugin
    needs: { task/install-cert-manager: done }
    run:
      - [kubectl, --context, "{target}", apply, --server-side, --filename, "https://raw.githubusercontent.com/kubernetes-sigs/node-feature-discovery/v0.18.3/deployment/helm/node-feature-discovery/crds/nfd-api-crds.yaml"] # the second pass is an upgrade, which installs no definitions
      - [helm, upgrade, --install, intel-gpu, intel-device-plugins-operator, --repo, "https://intel.github.io/helm-charts/", --version, 0.34.1, --namespace, intel-gpu, --create-namespace, --set, manager.devices.gpu=true, --kube-context, "{target}", --wait]
      - [helm, upgrade, --install, intel-gpu, "{repo}/platform/intel-gpu", --dependency-update, --namespace, intel-gpu, --take-ownership, --kube-context, "{target}"]
    done: [kubectl, --context, "{target}", --namespace=intel-gpu, wait, --for=condition=Available, deployment/inteldeviceplugins-controller-manager, deployment/intel-gpu-node-feature-discovery-master, --timeout=5s]
  - - task: install-monitoring-system # without a running Alertmanager, which moves later
      run: [helm, upgrade, --install, monitoring-system, "{repo}/system/monitoring-system", --dependency-update, --namespace, monitoring-system, --create-namespace, --take-ownership, --set, kube-prometheus-stack.alertmanager.alertmanagerSpec.replicas=0, --kube-context, "{target}"]
      done: [kubectl, --context, "{target}", --namespace=monitoring-system, wait, --for=condition=Available, deployment, --all, --timeout=5s]
      timeout: 20m
    - task: install-volsync
      run: [helm, upgrade, --install, volsync, "{repo}/platform/volsync", --dependency-update, --namespace, volsync, --create-namespace, --kube-context, "{target}"]
      done: [kubectl, --context, "{target}", --namespace=volsync, wait, --for=condition=Available, deployment, --all, --timeout=5s]
    - task: install-mariadb-operator
      run: [helm, upgrade, --install, mariadb-operator, "{repo}/sites/mariadb-operator", --dependency-update, --namespace, mariadb-operator, --create-namespace, --kube-context, "{target}"]
      done: [kubectl, --context, "{target}", --namespace=mariadb-operator, wait, --for=condition=Available, deployment, --all, --timeout=5s]
    - task: install-actions-runner-controller
      run: [helm, upgrade, --install, actions-runner-controller, "{repo}/system/actions-runner-controller", --dependency-update, --namespace, actions-runner-controller, --create-namespace, --kube-context, "{target}"]
      done: [kubectl, --context, "{target}", --namespace=actions-runner-controller, wait, --for=condition=Available, deployment, --all, --timeout=5s]
  - task: install-argocd # without the ApplicationSets, so it deploys nothing yet
    run: [helm, upgrade, --install, argocd, "{repo}/bootstrap/argocd", --dependency-update, --namespace, argocd, --create-namespace, --set, argo-cd.global.domain=argocd-new.themainfreak.com, --kube-context, "{target}"]
    done: [kubectl, --context, "{target}", --namespace=argocd, wait, --for=condition=Available, deployment, --all, --timeout=5s]
  - task: list-apps-on-talos
    needs: # what the apps need on Talos
      task/install-argocd: done
      task/install-ingress-nginx: done
      task/install-nfs-csi: done
      task/install-external-secrets: done
      task/install-intel-gpu: done
      task/install-monitoring-system: done
      task/install-volsync: done
      task/install-mariadb-operator: done
      task/install-actions-runner-controller: done
    run: [kubectl, --context, "{target}", apply, --server-side, --filename, "{plan}/talos/apps.yaml"]
    done: [kubectl, --context, "{target}", --namespace=argocd, get, application/speedtest, application/vaultwarden]
  - - { task: talos-syncs-only-listed-apps, done: target-follows-an-allow-list } # else all 42 apps start on Talos at once
    - { task: target-backs-up-elsewhere, done: target-repository-is-its-own } # else the first backup on Talos deletes the last one of K3s
  - [{ app: speedtest }, { app: pairdrop }, { app: excalidraw }, { app: homepage }]
  - [{ app: actualbudget }, { app: esphome }, { app: navidrome }, { app: grocy }, { app: babybuddy }]

done-when: [talos-nodes-are-ready]
