# The guards that must stop each arrow (TRIGGER SOURCE DEST). test_guards.py makes each one fail, and fires the trigger.
# A check is needed here from its first release on, and only if it is in more than one list of moves/state_machines/, or also in a recipe.
# Removing a line gives up a protection: say why in the commit.
app:
  advance planned prepared: &app-prepared >-
    is-in-the-plan rollback-is-complete needs-are-met operator-can-answer app-is-as-planned app-is-not-on-the-target app-keeps-no-data
    backup-is-fresh backup-keeps-three callers-still-reach-the-app claim-is-bound claim-name-is-free clusters-are-different
    copy-back-can-keep-files
    backups-can-continue claims-fit-their-definitions flux-mounts-no-copied-folder flux-pause-is-tolerated finished-jobs-do-not-run-again
    csi-secrets-are-there databases-can-be-read dns-has-one-owner dns-names-are-kept fence-blocks-only-its-app flux-can-take-over folders-have-no-other-writers
    images-fit-the-machines
    gitops-pause-is-tolerated hosts-answer-before-the-move image-names-are-plain no-data-ends-with-a-pod nothing-else-mounts-the-volume permissions-suffice
    same-ceph secret-generator-is-quiet secrets-are-equal secrets-are-there source-is-serving statefulsets-keep-their-claims
    settings-are-on-target scalers-are-paused start-fits-the-limit stop-fits-the-limit starts-need-no-person app-trusts-the-new-proxies awaited-jobs-are-on-target app-starts-without-its-hosts
    storage-drivers-are-on-target target-gitops-is-paused target-nodes-are-ready tls-secret-is-there vm-snapshot-exists vm-snapshot-is-fresh
    usb-device-can-be-mapped
    local-time-is-kept host-paths-exist-on-talos
    node-selectors-match api-server-works-without-the-app addresses-can-move tokens-can-be-reviewed tunnel-reaches-all-routes
    talos-kernel-suffices target-allows-the-sysctls target-enforces-policies workloads-can-start-again
    talos-protects-like-k3s talos-signs-like-k3s no-k3s-credential-is-stored
    app-needs-no-cluster-ip app-needs-no-host-port app-needs-no-udp-relay dns-is-recorded move-works-without-the-app
  advance prepared quiesced: >-
    is-in-the-plan rollback-is-complete needs-are-met prepared-objects-exist operator-can-answer window-is-open backup-is-fresh
    usb-device-can-be-mapped vm-snapshot-exists
    backup-is-real backup-keeps-three callers-still-reach-the-app claim-is-bound claim-name-is-free clients-know-the-address
    clusters-are-different csi-secrets-are-there dns-has-one-owner dns-names-are-kept fence-blocks-only-its-app fences-are-in-place
    images-fit-the-machines
    folders-have-no-other-writers hosts-answer-before-the-move image-names-are-plain no-data-ends-with-a-pod nothing-else-mounts-the-volume
    permissions-suffice relays-are-ready restic-has-one-writer rollback-is-possible same-ceph secret-generator-is-quiet
    secrets-are-equal source-is-serving statefulsets-keep-their-claims storage-drivers-are-on-target target-gitops-is-paused
    settings-are-on-target scalers-are-paused start-fits-the-limit stop-fits-the-limit starts-need-no-person app-trusts-the-new-proxies awaited-jobs-are-on-target app-starts-without-its-hosts
    target-ingress-answers target-nodes-are-ready tls-secret-is-there volsync-is-idle volume-is-retained local-time-is-kept
    node-selectors-match objects-are-as-prepared target-admits-the-pods api-server-works-without-the-app addresses-can-move
    objects-are-healthy tokens-can-be-reviewed tunnel-reaches-all-routes
    talos-kernel-suffices target-allows-the-sysctls target-enforces-policies workloads-can-start-again
    app-needs-no-cluster-ip app-needs-no-host-port app-needs-no-udp-relay dns-is-recorded move-works-without-the-app
  advance started routed: >-
    usb-device-can-be-mapped vm-snapshot-exists
    backup-is-fresh backup-is-real backup-keeps-three callers-still-reach-the-app claim-is-bound claim-name-is-free clients-know-the-address
    clusters-are-different csi-secrets-are-there dns-has-one-owner dns-names-are-kept fence-blocks-only-its-app fences-are-in-place
    images-fit-the-machines
    folders-have-no-other-writers hosts-answer-before-the-move image-names-are-plain no-data-ends-with-a-pod nothing-else-mounts-the-volume
    permissions-suffice relays-are-ready restic-has-one-writer rollback-is-possible same-ceph secret-generator-is-quiet
    secrets-are-equal source-is-serving statefulsets-keep-their-claims storage-drivers-are-on-target target-gitops-is-paused
    settings-are-on-target scalers-are-paused start-fits-the-limit stop-fits-the-limit starts-need-no-person app-trusts-the-new-proxies awaited-jobs-are-on-target app-starts-without-its-hosts
    target-ingress-answers target-nodes-are-ready tls-secret-is-there volsync-is-idle volume-is-retained local-time-is-kept
    node-selectors-match objects-are-as-prepared target-admits-the-pods api-server-works-without-the-app addresses-can-move
    objects-are-healthy tokens-can-be-reviewed tunnel-reaches-all-routes
    talos-kernel-suffices target-allows-the-sysctls target-enforces-policies workloads-can-start-again
    app-needs-no-cluster-ip app-needs-no-host-port app-needs-no-udp-relay dns-is-recorded move-works-without-the-app
  advance routed protected: permissions-suffice restic-has-one-writer rollback-is-possible target-gitops-is-paused target-repository-is-its-own
  advance protected committed: is-in-the-plan rollback-is-complete needs-are-met soak-is-over operator-can-answer objects-are-healthy dns-has-one-owner permissions-suffice rollback-is-possible
    routes-keep-their-logins app-has-its-addresses
  adopt routed routed: rollback-is-complete runs-only-on-talos operator-agrees
  forget reclaimed forgotten: is-gone operator-agrees
  rollback committed prepared: undos-are-known talos-can-be-changed every-step-has-an-undo nobody-needs-it rollback-is-safe operator-agrees operator-can-answer
  abort committed prepared: rollback-is-safe undos-are-known
  waive committed prepared: operator-agrees operator-can-answer
  continue committed prepared: undos-are-known
  rollback prepared planned: undos-are-known talos-can-be-changed every-step-has-an-undo nobody-needs-it rollback-is-safe operator-agrees operator-can-answer
  abort planned planned: rollback-is-safe undos-are-known
  complete forgotten stays: talos-can-be-changed operator-can-answer
  resolve forgotten stays: operator-agrees
app, all at once:
  advance planned prepared: [*app-prepared, copies-are-valid images-outlive-k3s]
  advance prepared quiesced: is-in-the-plan rollback-is-complete needs-are-met prepared-objects-exist operator-can-answer window-is-open workloads-can-start-again secrets-are-equal app-needs-no-cluster-ip app-trusts-the-new-proxies objects-are-as-prepared nothing-else-mounts-the-volume host-paths-exist-on-talos local-time-is-kept node-selectors-match target-allows-the-sysctls target-enforces-policies
  advance transferred started: is-in-the-plan rollback-is-complete needs-are-met operator-can-answer
  advance protected committed: is-in-the-plan rollback-is-complete needs-are-met soak-is-over operator-can-answer objects-are-healthy routes-keep-their-logins
    app-has-its-addresses
  adopt routed routed: rollback-is-complete runs-only-on-talos operator-agrees
  forget reclaimed forgotten: is-gone operator-agrees
  rollback committed prepared: undos-are-known talos-can-be-changed every-step-has-an-undo nobody-needs-it rollback-is-safe operator-agrees operator-can-answer
  abort committed prepared: rollback-is-safe undos-are-known
  waive committed prepared: operator-agrees operator-can-answer
  continue committed prepared: undos-are-known
  rollback prepared planned: undos-are-known talos-can-be-changed every-step-has-an-undo nobody-needs-it rollback-is-safe operator-agrees operator-can-answer
  abort planned planned: rollback-is-safe undos-are-known
  complete forgotten stays: talos-can-be-changed operator-can-answer
  resolve forgotten stays: operator-agrees
app, adopted:
  adopt routed routed: rollback-is-complete runs-only-on-talos operator-agrees
  forget reclaimed forgotten: is-gone operator-agrees
  rollback committed planned: undos-are-known every-step-has-an-undo nobody-needs-it rollback-is-safe operator-agrees operator-can-answer
  resolve forgotten stays: operator-agrees
node:
  advance k3s drained: &node-drained >-
    backup-is-fresh talos-has-the-backups
    is-in-the-plan rollback-is-complete needs-are-met operator-can-answer addresses-have-one-owner control-planes-accept-pods
    images-fit-the-machines
    disk-for-talos-is-certain drained-pods-come-back starts-need-no-person etcd-snapshot-is-fresh installer-image-exists k3s-api-is-elsewhere k3s-keeps-quorum
    k3s-service-can-be-controlled machine-firmware-fits network-fits-talos node-disk-has-no-data permissions-suffice plan-can-finish
    longhorn-volumes-are-redundant no-data-ends-with-a-pod no-name-ends-with-k3s talos-disks-have-room talos-gets-the-registries waiting-apps-can-move
    pods-fit-on-other-nodes proxmox-has-room reboots-are-paused talos-configuration-is-valid talos-etcd-is-healthy talos-iso-exists
    talos-secrets-fit talosctl-has-the-machines-version vm-can-be-changed vm-id-is-free vm-is-the-machine vm-snapshot-exists
    talos-protects-like-k3s talos-signs-like-k3s
    machine-reaches-what-talos-needs talos-gets-the-options no-program-is-lost-with-the-node
  advance installed joined: is-in-the-plan rollback-is-complete needs-are-met operator-can-answer
  repeat installed installed: operator-can-answer
  rollback joined k3s: undos-are-known every-step-has-an-undo nobody-needs-it rollback-is-safe operator-agrees operator-can-answer k3s-disk-is-whole
  abort joined k3s: rollback-is-safe vm-holds-no-data undos-are-known
  resolve joined stays: operator-agrees
node, stopped:
  advance k3s detached: >-
    is-in-the-plan rollback-is-complete needs-are-met operator-can-answer addresses-have-one-owner control-planes-accept-pods
    disk-for-talos-is-certain etcd-snapshot-is-fresh installer-image-exists k3s-api-is-elsewhere k3s-service-can-be-controlled
    machine-firmware-fits network-fits-talos node-disk-has-no-data permissions-suffice proxmox-has-room talos-configuration-is-valid
    talos-etcd-is-healthy talos-iso-exists talos-secrets-fit talosctl-has-the-machines-version vm-can-be-changed vm-id-is-free
    vm-is-the-machine vm-snapshot-exists
    talos-protects-like-k3s talos-signs-like-k3s
    machine-reaches-what-talos-needs no-program-is-lost-with-the-node
  advance installed joined: is-in-the-plan rollback-is-complete needs-are-met operator-can-answer
  repeat installed installed: operator-can-answer
  rollback joined k3s: undos-are-known every-step-has-an-undo nobody-needs-it rollback-is-safe operator-agrees operator-can-answer k3s-disk-is-whole
  abort joined k3s: rollback-is-safe vm-holds-no-data undos-are-known
  resolve joined stays: operator-agrees
node, new:
  advance absent provisioned: *node-drained
  advance provisioned installed: is-in-the-plan rollback-is-complete needs-are-met operator-can-answer
  advance installed joined: is-in-the-plan rollback-is-complete needs-are-met operator-can-answer
  repeat installed installed: operator-can-answer
  rollback joined absent: undos-are-known every-step-has-an-undo nobody-needs-it rollback-is-safe operator-agrees operator-can-answer k3s-disk-is-whole
  abort joined absent: rollback-is-safe vm-holds-no-data undos-are-known
  resolve joined stays: operator-agrees
task:
  advance todo done: is-in-the-plan rollback-is-complete needs-are-met operator-can-answer window-is-open
  advance done done: is-in-the-plan rollback-is-complete needs-are-met operator-can-answer window-is-open
  repeat todo done: operator-can-answer
  finish todo done: every-move-has-ended k3s-is-not-needed operator-agrees
  rollback done todo: undos-are-known every-step-has-an-undo nobody-needs-it rollback-is-safe operator-agrees operator-can-answer
  abort done todo: rollback-is-safe undos-are-known
  waive done todo: operator-agrees operator-can-answer
  abort done done: rollback-is-safe undos-are-known
  complete done stays: talos-can-be-changed operator-can-answer
  resolve done stays: operator-agrees
task, relocation:
  advance todo done:
    - is-in-the-plan rollback-is-complete needs-are-met operator-can-answer window-is-open
    - permissions-suffice restarted-pods-lose-no-data volumes-can-change-machines
  rollback done todo: nobody-needs-it rollback-is-safe operator-agrees
  abort done todo: rollback-is-safe
  give-up done todo: operator-agrees
  give-up done done: operator-agrees
  resolve done stays: operator-agrees
phase:
  advance pending open: needs-are-met
  advance open soaking: done-when-holds
  advance soaking closed: soak-is-over
  rollback closed pending: nobody-needs-it operator-agrees
