# Each guard of a move that copies volumes, and what a relocation does about it. `test_guards_of_a_relocation.py` fails for a guard that is in
# neither part, so decide here whether it concerns a volume that changes its node. A new check can wait for its release. Guards that both have by
# the same name are not listed.

# The guard or the step of a relocation, and those of a move whose work it does.
replaced:
  volumes-can-change-machines: >
    app-is-as-planned claim-is-bound source-is-serving target-nodes-are-ready node-selectors-match nothing-else-mounts-the-volume
    folders-have-no-other-writers host-paths-exist-on-talos volsync-is-idle fence-blocks-only-its-app app-needs-no-host-port
    clients-know-the-address move-works-without-the-app starts-need-no-person starts-need-no-registry images-fit-the-machines
    workloads-can-start-again
  placeholder-on-destination: >
    images-are-equal target-can-run-the-pods target-admits-the-pods target-allows-the-sysctls talos-kernel-suffices
  restarted-pods-lose-no-data: no-data-ends-with-a-pod
  relocation-fits-the-limit: downtime-fits-the-limit start-fits-the-limit stop-fits-the-limit
  pages-are-noted: hosts-answer-before-the-move
  pages-answer-again: app-answers-on-target app-answers-publicly source-answers source-answers-publicly
  claims-have-no-users: source-is-quiet target-is-quiet source-pods-have-ended
  claims-keep-their-volumes: objects-are-as-prepared gitops-keeps-the-claims
  volumes-can-return: rollback-is-possible talos-can-be-changed
  switch-fence: fences-are-in-place
  drop-backup-cache: backups-can-continue

# The reason, and the guards that it makes needless.
left-out:
  The app stays in its cluster, and none of its objects is copied: >
    app-is-not-on-the-target awaited-jobs-are-on-target claim-name-is-free claims-fit-their-definitions clusters-are-different
    csi-secrets-are-there kinds-are-served objects-are-healthy prepared-objects-exist secret-generator-is-quiet secrets-are-equal
    secrets-are-there settings-are-on-target storage-drivers-are-on-target tls-secret-is-there tokens-can-be-reviewed both-sides-are-recorded
    talos-protects-like-k3s talos-signs-like-k3s no-k3s-credential-is-stored
  Its Services, routes, names and policies stay as they are, and there is no relay: >
    addresses-can-move app-needs-no-cluster-ip app-needs-no-peer-address app-needs-no-udp-relay app-starts-without-its-hosts
    app-trusts-the-new-proxies callers-still-reach-the-app dns-has-one-owner dns-is-recorded dns-names-are-kept names-lead-to-the-app
    node-ports-are-free relays-are-ready relays-fit routes-are-served stand-in-is-current stand-ins-are-ready
    target-enforces-policies target-ingress-answers tunnel-reaches-all-routes app-has-its-addresses routes-keep-their-logins
  No workload is scaled or changed, so no deployer and no scaler has anything to correct: >
    flux-can-take-over flux-mounts-no-copied-folder flux-pause-is-tolerated gitops-pause-is-tolerated gitops-stays-paused
    app-works-before-the-commit app-works-with-gitops finished-jobs-do-not-run-again
    k3s-does-not-deploy-the-app no-drift-before-release scalers-are-paused statefulsets-keep-their-claims target-gitops-is-paused
  It carries no USB device: usb-device-can-be-mapped
  The old directory is never written to, and stays as the copy to return to: >
    backup-is-fresh backup-is-real backup-keeps-three vm-snapshot-exists vm-snapshot-is-fresh soak-is-over
  The same ReplicationSource goes on with the same repository: restic-has-one-writer target-backup-is-real target-repository-is-its-own
  The stopped files are compared by their checksums, and the same build opens them in the same cluster: >
    databases-can-be-read database-is-complete rows-are-counted source-has-its-rows
  The last pass runs on the node of the deleted Pods, which shows that it is not frozen: node-is-responsive target-node-is-responsive
  The Pods of the copy have namespaces of their own, and connect within the cluster: helper-pods-fit copy-back-can-connect copy-back-can-keep-files
  Only local volumes change their node: app-keeps-no-data image-names-are-plain same-ceph volume-is-retained
  A webhook that refused the replacement of its own Pod would already have failed at any restart: api-server-works-without-the-app
  The Pod reads the time zone of its new node, as after any restart on another node: local-time-is-kept
  The rollback is made from the present state of the cluster, and not from recorded undos: undos-are-known every-step-has-an-undo
