# Keeps the keys of a Redis or Valkey that saves to no claim. The operator runs it, as a refusal of `migrate` prints it:
#
#   keep_keys.sh save-at-end KUBECTL POD CONTAINER
#   keep_keys.sh to-file     KUBECTL POD CONTAINER
#   keep_keys.sh to-claim    KUBECTL POD CONTAINER KUBECTL_OF_K3S KIND/NAME VOLUME
#
# KUBECTL is the beginning of a command, with its cluster and namespace. If a step fails, the server takes writes again.
set -eu
case ${1:-}:$# in
save-at-end:4 | to-file:4 | to-claim:7) ;;
*) sed -n 's/^#   /usage: /p' "$0" >&2; exit 2 ;;
esac
action=$1 kubectl=$2 pod=$3 container=$4 kubectl_of_k3s=${5:-} workload=${6:-} volume=${7:-}
script=$(cat "$(dirname "$0")/in_container.sh")
own="[?(@.name==\"$container\")]"
claim=${workload#*/}-keys created='' is_held=''

at_server() { eval "$kubectl" '"$@"'; }
on_k3s() { eval "$kubectl_of_k3s" '"$@"'; }
fail() { printf '%s\n' "$1" >&2; exit 1; }
fact() { printf '%s\n' "$facts" | sed -n "s/^$1://p"; }

in_container() {
    at_server get pod "$pod" -o "jsonpath={.spec.$list$own.command[*]} {.spec.$list$own.args[*]}" |
        at_server exec -i "$pod" -c "$container" -- sh -c "$script" sh "$@"
}

of_template() { on_k3s get "$workload" -o "jsonpath={.spec.template.spec.$1}"; }

undo() {
    set +e
    [ -z "$is_held" ] || in_container allow_writes "$(fact min-replicas-to-write)"
    [ -z "$created" ] || on_k3s delete $created
    echo "The keys were not saved. Do not replace Pod $pod." >&2
}

to_file() {
    file=$HOME/$pod-$(date +%Y%m%d-%H%M%S).rdb is_held=yes
    size=$(in_container hold_keys)
    umask 077
    at_server exec "$pod" -c "$container" -- cat "$(fact dir)/$(fact dbfilename)" >"$file"
    [ $(($(wc -c <"$file"))) -eq $((size)) ] || fail "$file did not arrive whole"
}

# The Pod that fills the claim has the server's image, user and choice of nodes, so that the server can use the files.
create_claim() {
    on_k3s create -f - <<END
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: $claim}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: $(($(fact used_memory) / 250000000 + 1))Gi}}}
END
    created=pvc/$claim
    on_k3s create -f - <<END
apiVersion: v1
kind: Pod
metadata: {name: $claim}
spec:
  terminationGracePeriodSeconds: 1
  securityContext: $(of_template securityContext)
  nodeSelector: $(of_template nodeSelector)
  tolerations: $(of_template tolerations)
  imagePullSecrets: $(of_template imagePullSecrets)
  affinity:
    nodeAffinity: $(of_template affinity.nodeAffinity)
  volumes: [{name: keys, persistentVolumeClaim: {claimName: $claim}}]
  containers:
  - name: fill
    image: $(of_template "$list$own.image")
    command: [sleep, "86400"]
    securityContext: $(of_template "$list$own.securityContext")
    resources: $(of_template "$list$own.resources")
    volumeMounts: [{name: keys, mountPath: /keys}]
END
    created="pod/$claim $created"
    on_k3s wait "pod/$claim" --for=condition=Ready --timeout=5m
}

# A server with `appendonly yes` reads only its log, and accepts a snapshot as the beginning of one.
fill_claim() {
    for name in "$(fact dbfilename)" $([ "$(fact aof_enabled)" = 0 ] || fact appendfilename | grep . || echo appendonly.aof); do
        arrived=$(on_k3s exec -i "$claim" -- sh -c 'cat >"$1" && sync && wc -c <"$1"' sh "/keys/$name" <"$file")
        [ $((arrived)) -eq $((size)) ] || fail "$name did not arrive whole in claim $claim"
    done
    on_k3s delete "pod/$claim"
}

say_how_to_mount() {
    case $workload in deployment/*) strategy='strategy: {type: Recreate, rollingUpdate: null}, ' ;; *) strategy='' ;; esac
    volumes="volumes: [{name: $volume, emptyDir: null, ephemeral: null, persistentVolumeClaim: {claimName: $claim}}]"
    mounts="$list: [{name: $container, volumeMounts: [{name: $volume, mountPath: $(fact dir), subPath: null}]}]"
    echo "Claim $claim on K3s has the keys too. Mount it at $(fact dir) now. If a chart,"
    echo "Git or an operator deploys the workload, do so there first, or it is undone."
    echo "  $kubectl_of_k3s patch $workload -p 'spec: {${strategy}template: {spec: {$volumes, $mounts}}}'"
}

list=containers
[ -z "$(at_server get pod "$pod" -o "jsonpath={.spec.initContainers$own.name}")" ] || list=initContainers
trap undo EXIT
trap 'exit 130' INT TERM HUP
facts=$(in_container describe_keys)
case $action in
save-at-end) in_container save_at_end ;;
to-file) to_file ;;
to-claim) create_claim; to_file; fill_claim ;;
esac
trap - EXIT
if [ -n "$is_held" ]; then
    echo "The keys are in $file."
    echo "The server refuses writes until its Pod is replaced, or until it gets"
    echo "CONFIG SET min-replicas-to-write 0."
else
    echo "Pod $pod saves its keys when it ends."
fi
[ -z "$workload" ] || say_how_to_mount
