set -eu

fail() {
  printf '%s\n' "$@" >&2
  exit 1
}

# Repeats a command until it prints nothing. A failure is not an empty answer.
await() {
  what=$1
  shift
  end=$(($(date +%s) + ${WAIT:-300}))
  shown=
  while :; do
    left=$("$@") || exit
    [ -n "$left" ] || return 0
    [ "$left" = "$shown" ] || printf 'Waiting for %s:\n%s\n' "$what" "$left"
    shown=$left
    [ "$(date +%s)" -lt "$end" ] || fail "Gave up waiting for $what."
    sleep 1
  done
}

POD='{{range .items}}{{.metadata.name}} {{if .metadata.deletionTimestamp -}}
ending {{end}}{{range .metadata.ownerReferences}}{{.kind}}/{{.name}} {{end -}}
{{range $key, $value := .metadata.labels}}{{$key}}={{$value}} {{end -}}
{{range .spec.volumes}}{{with .persistentVolumeClaim -}}
claim/{{.claimName}} {{end}}{{end}}{{"\n"}}{{end}}'

pods() { # CLUSTER STATE NAMESPACE PATTERN
  all=$("$1" -n "$3" get pods -l "$NO_HELPERS" -o go-template="$POD" \
    --field-selector='status.phase!=Succeeded,status.phase!=Failed') || exit
  echo "$all" | awk -v state="$2" -v app="$4" '
    $1 ~ /^pm-copy-.*-by-hand$/ { next }
    $0 ~ app && (state == "any" || state == $2) { print $1 }' || exit
}

attachments() { # NAMESPACE CLAIM VOLUME
  talos get volumeattachments -o \
    "jsonpath={.items[?(@.spec.source.persistentVolumeName=='$3')].spec.nodeName}" ||
    exit
}

leases() {
  "$1" -n kube-node-lease get leases -o \
    'jsonpath={range .items[*]}{.metadata.name}={.spec.renewTime} {end}'
}

silent_nodes() {
  now=$(leases "$1") || exit
  for lease in $before; do
    case " ${NODES_OFF:-} " in *" ${lease%%=*} "*) continue ;; esac
    case " $now " in *" $lease "*) echo "${lease%%=*}" ;; esac
  done
}

# A frozen node can go on writing after its Pod has left the API.
nodes_respond() {
  before=$(leases "$1")
  [ -n "$before" ] || fail "No node of $2 has a Lease."
  (await "the nodes of $2 to respond" silent_nodes "$1") ||
    fail "If you have switched them off: export NODES_OFF='NAME NAME'"
}

keeps_claims() { # NAMESPACE WORKLOAD
  policy=$(talos -n "$1" get "$2" --ignore-not-found -o \
    'jsonpath={.spec.persistentVolumeClaimRetentionPolicy}{..volumeClaimTemplates}{..volumeClaimTemplate}')
  case $policy in *'"Delete"'*'"spec"'*)
    fail "$2 on Talos would delete its PVCs." \
      "Set its persistentVolumeClaimRetentionPolicy to Retain."
  esac
}

has_volume() { # NAMESPACE CLAIM VOLUME
  found=$(k3s -n "$1" get "pvc/$2" -o \
    'jsonpath={.metadata.deletionTimestamp}{.status.phase} {.spec.volumeName}')
  [ "$found" = "Bound $3" ] ||
    fail "PVC $1/$2 on K3s is not bound to $3, or is being deleted."
}

is_retained() { # NAMESPACE CLAIM VOLUME
  name=$(talos -n "$1" get "pvc/$2" --ignore-not-found -o \
    'jsonpath={.spec.volumeName}')
  policy=$(talos get "pv/${name:-$3}" --ignore-not-found -o \
    'jsonpath={.spec.persistentVolumeReclaimPolicy}')
  [ "${policy:-Retain}" = Retain ] ||
    fail "Set the reclaim policy of ${name:-$3} on Talos to Retain."
}

is_stopped() { # CLUSTER PROBLEM
  found=$(each_namespace pods "$1" any)
  [ -z "$found" ] || fail "$2" "$found"
}

# With these options, the same files always give the same archive.
TAR='tar -C /volume --numeric-owner --xattrs --xattrs-include="user.*"'
TAR="$TAR"' --xattrs-include="system.posix_acl_*"'
TAR="$TAR --xattrs-include=security.capability"
PACK="$TAR -cf - --sort=name --sparse-version=0.0 --exclude=./lost+found"
PACK="$PACK --pax-option=exthdr.name=header,delete=atime,delete=ctime"

in_pod() {
  "$1" -n "$namespace" exec "$pod" -- sh -ec "$2"
}

# `kubectl exec` can lose the end of its stream, and still exit with 0.
compare() { # FILE CLUSTER COMMAND
  here=$(openssl dgst -sha256 -r "$1")
  there=$(in_pod "$2" "$3 | sha256sum")
  [ "${here%% *}" = "${there%% *}" ] ||
    fail "The checksums of $1 differ." "Nothing was replaced. Repeat this step."
}

fetch() { # FILE CLUSTER COMMAND
  in_pod "$2" "$3" >"$1"
  compare "$@"
}

copy_back() { # NAMESPACE CLAIM POD MARK
  namespace=$1
  pod=$3
  umask 077
  rm -f "$1.$2.$4.copied"
  mark=$(in_pod talos "[ ! -f /volume/$FILLED ] || head -n 1 /volume/$FILLED")
  [ "$mark" = "$4" ] || [ "${COPY_ANYWAY:-}" = "$1/$2" ] ||
    fail "PVC $1/$2 on Talos lacks the mark of the move." \
      "It may be a new volume. Look at /volume in Pod $pod there." \
      "If it has the right files: export COPY_ANYWAY=$1/$2"
  fetch "$2.tar" talos "$PACK --exclude='./.portkey-migrate-*' ."
  k3s -n "$1" exec -i "$pod" -- sh -c 'cat >/tmp/archive' <"$2.tar"
  compare "$2.tar" k3s "cat /tmp/archive"
  old=$2-replaced-$(date +%s).tar
  set -C
  fetch "$old" k3s "$PACK ."
  sync
  is_stopped talos "The app runs on Talos again. Nothing was replaced."
  is_stopped k3s "The app runs on K3s. Nothing was replaced."
  answer=$(in_pod k3s "find /volume -mindepth 1 -maxdepth 1 ! -name '$KEPT*' \
    ! -name lost+found -exec rm -rf {} +; $TAR -xpf /tmp/archive; sync; echo ok")
  [ "$answer" = ok ] || fail "The copy was interrupted. Repeat this step."
  talos -n "$1" delete pod "$pod"
  k3s -n "$1" delete pod "$pod"
  rm "$2.tar"
  touch "$1.$2.$4.copied"
  echo "PVC $1/$2 is copied back. Its earlier files are in $old."
}

is_copied() { # NAMESPACE CLAIM POD MARK
  [ -e "$1.$2.$4.copied" ] ||
    fail "PVC $1/$2 was not copied back from this directory." \
      "To start on the files that K3s has now: touch $1.$2.$4.copied"
}

action=$1
shift
case $action in
target-is-quiet)
  await "the Pods on Talos to end" each_namespace pods talos any
  await "the volumes to be detached" each_reused_claim attachments
  ;;
source-pods-have-ended)
  await "the Pods on K3s to end" each_namespace pods k3s ending
  found=$(each_namespace pods k3s any)
  [ -n "$found" ] || nodes_respond k3s K3s
  ;;
source-is-quiet)
  is_stopped k3s "The app runs on K3s, where a copy would replace newer files:"
  ;;
target-node-is-responsive) nodes_respond talos Talos ;;
statefulsets-keep-their-claims) each_stateful_set keeps_claims ;;
claims-have-their-volumes) each_claim has_volume ;;
volume-is-in-use) each_retained_claim has_volume ;;
target-claim-leaves-its-volume) each_reused_claim is_retained ;;
copy-back) copy_back "$@" ;;
files-are-copied-back) each_copy is_copied ;;
*) fail "This script has no action $action." ;;
esac
