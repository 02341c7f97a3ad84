"""What each step and check means to an operator. The short progress shows one line for the rows that follow each other and have the same title."""

from typing import NamedTuple

from portkey_migrate.core.items import Check, Confirm, Item, Question, Undo, step_of
from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.core.steps import Step
from portkey_migrate.moves.recorded.stored_items import effect_of


class Activity(NamedTuple):
    """`title` "": the row has no line of its own, and counts for the activity around it."""

    title: str = ""
    quotes: bool = False  # its result is worth reading, for example how much was copied
    only_the_end: bool = False  # of the result: a later pass names the size of the whole volume first, and then what it has sent


#: The title of a step, that of its undo, and the kinds of steps that have them. `{side}` is the cluster of the step.
_STEPS = (
    # ---- apps ----
    ("Pause GitOps", "Resume GitOps", "pause-sync suspend-flux pause-ingress-sync"),
    ("Resume GitOps", "Pause GitOps", "resume-sync resume-flux"),
    ("Connect the clusters", "Disconnect the clusters", "entrance-namespace entrance-authority entrance-secret entrance-service entrance-deployment"),
    ("Connect the clusters", "Disconnect the clusters", "entrance-detour"),
    ("Set up proxies to other apps", "Remove the stand-ins", "stand-in stand-in-copy stand-in-namespace"),
    (
        "Create its objects on Talos",
        "Delete its objects on Talos",
        "object secret labelled-secret keep-values give-to-owner carry-status await-operators zone-files staged-sync sync-extensions link-top-folder",
    ),
    ("Create its objects on Talos", "Delete its objects on Talos", "retain volume claim empty-claim missing-claim folder-volume folder-claim"),
    ("Create placeholders on Talos", "", "placeholder"),
    ("Query the image registries", "", "ask-registries"),
    ("", "", "baseline-namespace"),
    ("Pull its images on K3s", "", "pull-images pull-tag"),
    ("Start the relays", "Remove the relays", "relay relay-secret relay-policy to-service to-policy follower-service sender-service"),
    ("Close the route on Talos", "", "close-route"),
    ("Open the route on Talos", "", "open-route"),
    ("Update the relays", "", "renew update start-new-pods"),
    ("Stop the idle relays", "Start the relays", "stop-relay"),
    ("Check its directories on K3s", "", "look-for-links end-look-for-links"),
    ("Back up on K3s", "", "safety-backup dump-database"),
    ("Try to restore the dump", "", "try-dump"),
    ("Back up on Talos", "Stop the backups on Talos", "sync-source backup-repository backup-schedule"),
    ("Take a snapshot of the data", "", "restore-point snapshot-files"),
    ("Export the volumes", "", "back-up-volume try-restore"),
    ("Restore the volumes", "", "restore-volume"),
    ("Replicate the database", "", "follow"),
    ("Start on {side}", "", "promote"),
    ("Stop on {side}", "", "stop-writes end-instances"),
    ("Switch users to Talos", "Switch users to K3s", "route traefik-route release-service-address release-address take-address"),
    ("", "Switch users to K3s", "close-to"),
    ("Pull the image tags", "", "resolve-tags"),
    ("Restore the image tags", "", "unpin-images"),
    ("", "", "pin-images-back delete-failed-pod clear-status"),
    ("Carry the settings back", "", "carry-setting"),
    ("Unmount the data disk", "", "unmount-on-k3s unmount-on-talos"),
    ("Mount the data disk", "", "mount-on-k3s mount-on-talos"),
    ("Release the USB device", "Map the USB device", "unmap-usb-device"),
    ("Map the USB device", "Release the USB device", "map-usb-device"),
    # ---- trials ----
    ("Create the trial", "Remove the trial", "trial-namespace trial-setting trial-object"),
    ("Copy the volumes", "", "trial-copy"),
    ("Restore the volumes", "", "trial-room trial-restore"),
    ("Isolate the trial", "", "trial-prover trial-policy"),
    ("Start and watch the app", "", "trial-pod trial-verdict"),
    ("", "", "start-trial-copy end-trial-copy end-trial-restore discard-trial-volume trial-stop trial-removal"),
    # ---- relocations ----
    ("Test the other node", "", "placeholder-on-destination"),
    ("Prepare the directories", "Remove the helpers", "relocation-namespace old-folder-volume claim-folder"),
    ("Stop the app", "", "end-claim-users"),
    ("Switch the volumes", "", "switch-volume bind-again"),
    ("Renew the backup cache", "", "drop-backup-cache"),
    ("Remove unused directories", "", "remove-folder"),
    ("", "", "copy-into-folder restart-workload"),
    ("", "", "claims-fence-policy switch-fence keep-fence-open retain-new-folder unmark end-copy-into-folder"),
    ("Remove the helpers", "", "remove-relocation-object"),
    ("", "", "drop-folder-volume"),
    # ---- machines ----
    ("Drain the node on {side}", "Let {side} use the node", "cordon restart-pod drain"),
    ("Remove it from K3s' etcd", "", "remove-etcd-member"),
    ("Remove it from Talos' etcd", "", "talos-leave-etcd"),
    ("Delete the node on {side}", "", "delete-node"),
    ("Stop K3s", "", "stop-k3s"),
    ("Start K3s", "", "join-through start-k3s start-all-of-k3s"),
    ("Shut the VM down", "Start the VM", "power-off"),
    ("Start the VM", "Shut the VM down", "power-on"),
    ("Stop the VMs", "", "stop-vm"),
    ("Restore the VMs", "", "restore-vm"),
    ("Start the VMs", "", "start-restored-vm"),
    ("Create the VM", "Delete the VM", "create-vm"),
    ("Detach and keep the K3s disk", "Attach the K3s disk", "detach-disk"),
    ("Prepare the VM for Talos", "Restore the VM's settings", "detach-efi-disk attach-new-efi-disk attach-new-disk add-cloudinit-drive"),
    ("Prepare the VM for Talos", "Restore the VM's settings", "insert-iso configure-for-talos"),
    ("Install Talos", "", "talos-config talos-config-over-k3s"),
    ("Correct the configuration", "", "talos-config-corrected"),
    # ---- tasks ----
    ("Create the new cluster", "", "talos-bootstrap"),
    ("Write the kubeconfig", "Delete the kubeconfig", "talos-kubeconfig"),
    ("Take snapshots of the VMs", "Delete the new snapshots", "vm-snapshot"),
    ("Delete older snapshots", "", "vm-snapshot-drop"),
    ("Save a snapshot of etcd", "", "k3s-etcd-snapshot copy-k3s-etcd-snapshot talos-etcd-snapshot"),
    ("Export the K3s objects", "", "export-objects export-objects-to-file"),
    ("Download the charts", "", "download-chart"),
    ("Copy the chart's Secrets", "", "seed-for-chart"),
    ("", "", "give-secret-to-helm restore-passwords read-passwords"),
    ("Run the commands", "Run the undo commands", "commands"),
    ("Copy Secrets and ConfigMaps", "Delete the copies", "seed-secret seed-config-map read-sealing-keys"),
    ("Copy the platform settings", "Delete the copies", "seed-object give-definition-to-helm custom-dns restart-coredns"),
    ("Copy the platform", "", "platform-namespace platform-object"),
    ("Wait for the platform", "", "platform-pods platform-webhooks platform-pod-webhooks"),
    ("Copy Traefik's certificates", "", "traefik-certificates"),
    ("Copy the Applications", "", "argocd-copy"),
    ("Read the directory from Git", "", "argocd-root flux-root flux-fetch"),
    ("Deploy Talos from Git", "Stop syncing the directory", "flux-inline-settings flux-release-root argocd-take-over-release argocd-release-root"),
    ("Test the storage", "Remove the test", "storage-test"),
    ("", "", "storage-test-remove storage-test-policy"),
    ("Stop automatic reboots", "Allow automatic reboots", "lock-kured stop-updates"),
    ("Destroy the K3s disks", "", "delete-k3s-disk delete-k3s-efi-disk"),
    ("Remove temporary objects", "", "remove-temporary remove-temporary-from-k3s remove-empty-namespace"),
    ("Delete the kept files", "", "discard-kept-files"),
    ("Restore the reclaim policies", "", "restore-reclaim-policy"),
    ("Delete the RBD snapshots", "", "drop-restore-point"),
    ("Take over the K3s VIP", "", "take-over-k3s-address"),
    # ---- named by their effect or their pass ----
    ("", "", "scale suspend suspend-daemonset operate keep-off open-to activate-relay copy"),
    # ---- parts of the activities above ----
    ("", "", "namespace close-namespace reopen-namespace fence label-fence fence-policy fence-binding release-fence blocklist last-run"),
    ("", "", "add-stand-ins remove-stand-ins return-to-stand-in stand-by-relay relay-priority bridge-to-relay end-bridge copy-policy"),
    ("", "", "keep-connections standby-policy export-policy admit-clients settle select-only-app await-traefik lead-back end-lead-back"),
    ("", "", "count-connections"),
    ("", "", "exclude-relays restore-budget select-only-relays restore-selector release-services give-to-helm flux-keep-claim mount-claims"),
    ("", "", "host-path-policy host-path-binding digest-policy digest-binding"),
    ("", "", "record-managers return-fields return-carried-fields return-gateway-definition platform-definition-fields"),
    ("", "", "retain-copy release-copy keep-from-flux bring-along keep-setting pin-images pin-images-again restore-strategy local-images own-images"),
    ("", "", "select-usb-node resume-scaler resume-scaler-on-k3s"),
    ("", "", "udp-service udp-slice switch-udp-endpoint divert-udp restore-udp allow-sharing share-address"),
    ("", "", "address-pool service-address-pool advertise-address advertise-ingress-address node-ports external-ips take-service-address"),
    ("", "", "start-copy keep-sender dismiss-copy end-copy end-receiver end-pull end-placeholder end-tag-pull end-export"),
    ("", "", "forget-earlier-removal"),
    ("", "", "disable-k3s keep-k3s-stopped eject-iso restore-labels-and-taints keep-labels-and-taints talos-secrets pin-target"),
    ("", "", "talos-secrets-with-k3s-key"),
    # ---- only in the moves of earlier releases ----
    ("", "", "probe close closed-service proxy-service proxy-endpoints traefik-probe traefik-probe-middleware traefik-close traefik-transport"),
    ("", "", "traefik-proxy-service called-service open-to-calls open-node-ports lead-calls lead-calls-back stop-leading-calls end-leading-calls"),
)
TITLES = {kind: (title, of_undo) for title, of_undo, kinds in _STEPS for kind in kinds.split()}
_QUOTED = (
    "dump-database", "back-up-volume", "restore-volume", "talos-etcd-snapshot", "copy-k3s-etcd-snapshot", "export-objects",
    "traefik-certificates",
)  # fmt: skip
_BY_EFFECT = {
    "starts:source": Activity("Start on K3s", quotes=True),
    "starts:target": Activity("Start on Talos", quotes=True),
    "starts:machine": Activity("Start the app", quotes=True),
    "stops:source": Activity("Stop on K3s"),
    "routes:target": Activity("Switch users to Talos"),
    "backed-up:source": Activity("Back up on K3s", quotes=True),
    "backed-up:target": Activity("Back up on Talos", quotes=True),
}
#: The short pass `timed` belongs to the one before it.
_PASSES = {"first": "Copy the volumes", "again": "Copy the changes so far", "last": "Copy the last changes", "restore": "Restore the K3s files"}
CHECKS = {"database-is-complete": "Compare the databases", "node-has-joined": "Join the new cluster"}


def activity_of(item: Item) -> Activity:
    """A step that is not listed here is shown with its id."""
    is_repeated = isinstance(item, Step) and item.name.startswith("placeholder-again:")  # like a check, it takes no line of a cutover
    if isinstance(item, (Confirm, Question)) or is_repeated:
        return Activity()
    effect = effect_of(item)
    if effect in _BY_EFFECT:
        return _BY_EFFECT[effect]
    if isinstance(item, Check):
        return Activity(CHECKS.get(item.check, ""))
    step, is_undo = step_of(item), isinstance(item, Undo)
    if effect == "stops:target" and is_undo:  # a preparation also stops workloads there, which have never run
        return Activity("Stop on Talos")
    if step.kind in ("copy", "copy-into-folder") and not is_undo and (title := _PASSES.get(getattr(step, "copy", ""))):
        return Activity(title, quotes=True, only_the_end=getattr(step, "copy", "") != "first")
    title = TITLES.get(step.kind, (item.name, item.name))[is_undo]
    return Activity(title.replace("{side}", CLUSTERS.get(getattr(step, "side", ""), "")), quotes=step.kind in _QUOTED and not is_undo)
