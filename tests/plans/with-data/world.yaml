# The portkey cluster with a second app that has a volume: two apps can be down at once.
like: portkey
name: with-data
clusters:
  target:
    argocd: {apps: [speedtest, pairdrop, excalidraw, vaultwarden, notes]}
images:
  registry.lab.test/notes:1.0: sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
apps:
  notes:
    host: notes.themainfreak.com
    image: registry.lab.test/notes:1.0@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
    port: 8080
    strategy: Recreate
    volume: {claim: notes, size: 1Gi, class: ceph-block, mount: /data, options: "Prune=false,Delete=false"}
    backup: {schedule: "0 */6 * * *", repository: /repository/notes, retain: {daily: 7, weekly: 4, last: "3"}}
    restore: {capacity: 1Gi}
    answers: {/: <title>notes</title>}
    users: {period: 1.0, path: /, writes: true}
git:
  k3s-frozen: {notes: {}}
  master:
    notes: {backup: {repository: /repository/notes-talos}, restore: false}
