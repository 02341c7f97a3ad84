1ea84a22/addresses:
- exit 0
1ea84a22/all-at-once:
- exit 0
- warn K3s addresses-are-kept
- warn app/notes backup-is-fresh
- warn app/photos backup-is-fresh
1ea84a22/calls:
- exit 0
- warn app/notes backup-is-fresh
1ea84a22/commit:
- exit 0
- warn app/photos backup-is-fresh
1ea84a22/copy:
- exit 0
- warn app/notes backup-is-fresh
1ea84a22/failed-installation:
- exit 0
- warn K3s addresses-are-kept
- warn app/notes backup-is-fresh
- warn app/photos backup-is-fresh
1ea84a22/node:
- exit 0
1ea84a22/rollback:
- exit 0
90853d10/ceph:
- exit 0
90853d10/no-data:
- exit 0
90853d10/shipped:
- block app/actualbudget app-is-as-planned
- block app/babybuddy app-is-as-planned
- block app/case10 app-is-as-planned
- block app/cloudflared app-is-as-planned
- block app/dex app-is-as-planned
- block app/esphome app-is-as-planned
- block app/global-secrets app-is-as-planned
- block app/grafana app-is-as-planned
- block app/grocy app-is-as-planned
- block app/home-automation app-is-as-planned
- block app/homepage app-is-as-planned
- block app/immich app-is-as-planned
- block app/jellyfin app-is-as-planned
- block app/k8s-runners app-is-as-planned
- block app/kanidm app-is-as-planned
- block app/loki app-is-as-planned
- block app/monitoring-system app-is-as-planned
- block app/navidrome app-is-as-planned
- block app/nextcloud app-is-as-planned
- block app/ollama app-is-as-planned
- block app/paperless app-is-as-planned
- block app/renovate app-is-as-planned
- block app/zerotier app-is-as-planned
- block app/zot app-is-as-planned
- exit 3
- warn node/metal3 plan-can-finish
9ab15901/shipped:
- block app/actualbudget app-is-as-planned
- block app/babybuddy app-is-as-planned
- block app/case10 app-is-as-planned
- block app/cloudflared app-is-as-planned
- block app/dex app-is-as-planned
- block app/esphome app-is-as-planned
- block app/global-secrets app-is-as-planned
- block app/grafana app-is-as-planned
- block app/grocy app-is-as-planned
- block app/home-automation app-is-as-planned
- block app/homepage app-is-as-planned
- block app/immich app-is-as-planned
- block app/jellyfin app-is-as-planned
- block app/k8s-runners app-is-as-planned
- block app/kanidm app-is-as-planned
- block app/loki app-is-as-planned
- block app/monitoring-system app-is-as-planned
- block app/navidrome app-is-as-planned
- block app/nextcloud app-is-as-planned
- block app/ollama app-is-as-planned
- block app/paperless app-is-as-planned
- block app/renovate app-is-as-planned
- block app/zerotier app-is-as-planned
- block app/zot app-is-as-planned
- exit 3
- warn node/metal2 app-is-as-planned
- warn node/metal3 talos-etcd-is-healthy
- warn node/metal3 talos-secrets-fit
- warn node/metal3 vm-id-is-free
9ab15901/relocation:
- exit 0
- warn app/notes backup-is-fresh
9ab15901/relocation-on-talos:
- exit 0
- warn app/notes backup-is-fresh
image accepted:
- exit 0
image 0:
- block app/bot images-outlive-k3s
- exit 3
image 1:
- block app/bot images-outlive-k3s
- exit 3
image 2:
- block app/bot images-outlive-k3s
- exit 3
image 3:
- block app/bot images-outlive-k3s
- exit 3
image 4:
- block app/bot images-outlive-k3s
- exit 3
image 6:
- block app/bot images-outlive-k3s
- exit 3
image 5:
- block app/bot images-outlive-k3s
- exit 3
address accepted:
- exit 0
address 0:
- exit 0
- warn K3s addresses-are-kept
address 1:
- exit 0
- warn K3s addresses-are-kept
address 2:
- block K3s addresses-are-kept
- exit 3
address 3:
- block K3s addresses-are-kept
- exit 3
address 4:
- block K3s addresses-are-kept
- exit 3
address 6:
- block K3s addresses-are-kept
- exit 3
address 5:
- block K3s addresses-are-kept
- exit 3
host port accepted:
- exit 0
host port 0:
- exit 0
- warn app/notes app-needs-no-host-port
host port 1:
- block app/notes app-needs-no-host-port
- exit 3
host port 2:
- block app/notes app-needs-no-host-port
- exit 3
host port 3:
- block app/notes app-needs-no-host-port
- exit 3
host port 4:
- block app/notes app-needs-no-host-port
- exit 3
host port 6:
- block app/notes app-needs-no-host-port
- exit 3
host port 5:
- block app/notes app-needs-no-host-port
- exit 3
architecture accepted:
- exit 0
architecture 0:
- exit 0
- warn app/notes images-fit-the-machines
architecture 1:
- exit 0
- warn app/notes images-fit-the-machines
architecture 2:
- exit 0
- warn app/notes images-fit-the-machines
architecture 3:
- block K3s plan-can-finish
- block app/notes images-fit-the-machines
- exit 3
architecture 4:
- block K3s plan-can-finish
- block app/notes images-fit-the-machines
- exit 3
architecture 6:
- block K3s plan-can-finish
- block app/notes images-fit-the-machines
- exit 3
architecture 5:
- block K3s plan-can-finish
- block app/notes images-fit-the-machines
- exit 3
order accepted:
- block app/notes images-fit-the-machines
- exit 3
- warn K3s plan-can-finish
later machine 0:
- exit 0
- warn node/cellar etcd-snapshot-is-fresh
- warn node/cellar installer-image-exists
- warn node/cellar plan-can-finish
later machine 1:
- exit 0
- warn node/cellar etcd-snapshot-is-fresh
- warn node/cellar installer-image-exists
- warn node/cellar plan-can-finish
later machine 2:
- exit 0
- warn node/cellar etcd-snapshot-is-fresh
- warn node/cellar installer-image-exists
- warn node/cellar plan-can-finish
later machine 3:
- block node/cellar plan-can-finish
- exit 3
- warn node/cellar etcd-snapshot-is-fresh
- warn node/cellar installer-image-exists
later machine 4:
- block node/cellar plan-can-finish
- exit 3
- warn node/cellar etcd-snapshot-is-fresh
- warn node/cellar installer-image-exists
later machine 6:
- block node/cellar plan-can-finish
- exit 3
- warn node/cellar etcd-snapshot-is-fresh
- warn node/cellar installer-image-exists
later machine 5:
- block node/cellar plan-can-finish
- exit 3
- warn node/cellar etcd-snapshot-is-fresh
- warn node/cellar installer-image-exists
later machine accepted:
- exit 0
- warn node/cellar etcd-snapshot-is-fresh
- warn node/cellar installer-image-exists
- warn node/cellar plan-can-finish
proxies 0:
- exit 0
- warn app/notes app-trusts-the-new-proxies
- warn app/sso app-trusts-the-new-proxies
proxies 1:
- exit 0
- warn app/notes app-trusts-the-new-proxies
- warn app/sso app-trusts-the-new-proxies
proxies 2:
- exit 0
- warn app/notes app-trusts-the-new-proxies
- warn app/sso app-trusts-the-new-proxies
proxies 3:
- exit 0
- warn app/notes app-trusts-the-new-proxies
- warn app/sso app-trusts-the-new-proxies
proxies 4:
- exit 0
- warn app/notes app-trusts-the-new-proxies
- warn app/sso app-trusts-the-new-proxies
proxies 6:
- block app/notes app-trusts-the-new-proxies
- block app/sso app-trusts-the-new-proxies
- exit 3
proxies 5:
- block app/notes app-trusts-the-new-proxies
- block app/sso app-trusts-the-new-proxies
- exit 3
board rolling 0:
- exit 0
- warn K3s machine-firmware-fits
board rolling 1:
- exit 0
- warn K3s machine-firmware-fits
board rolling 2:
- exit 0
- warn K3s machine-firmware-fits
board rolling 3:
- block K3s machine-firmware-fits
- exit 3
board rolling 4:
- block K3s machine-firmware-fits
- exit 3
board rolling 6:
- block K3s machine-firmware-fits
- exit 3
board rolling 5:
- block K3s machine-firmware-fits
- exit 3
board all-at-once 0:
- block K3s machine-firmware-fits
- exit 3
board all-at-once 1:
- block K3s machine-firmware-fits
- exit 3
board all-at-once 2:
- block K3s machine-firmware-fits
- exit 3
board all-at-once 3:
- block K3s machine-firmware-fits
- exit 3
board all-at-once 4:
- block K3s machine-firmware-fits
- exit 3
board all-at-once 6:
- block K3s machine-firmware-fits
- exit 3
board all-at-once 5:
- block K3s machine-firmware-fits
- exit 3
no ssh rolling 0:
- exit 0
- warn K3s machine-firmware-fits
no ssh rolling 1:
- exit 0
- warn K3s machine-firmware-fits
no ssh rolling 2:
- exit 0
- warn K3s machine-firmware-fits
no ssh rolling 3:
- exit 3
- unknown K3s machine-firmware-fits
no ssh rolling 4:
- exit 3
- unknown K3s machine-firmware-fits
no ssh rolling 6:
- exit 3
- unknown K3s machine-firmware-fits
no ssh rolling 5:
- exit 3
- unknown K3s machine-firmware-fits
no ssh all-at-once 0:
- exit 3
- unknown K3s machine-firmware-fits
no ssh all-at-once 1:
- exit 3
- unknown K3s machine-firmware-fits
no ssh all-at-once 2:
- exit 3
- unknown K3s machine-firmware-fits
no ssh all-at-once 3:
- exit 3
- unknown K3s machine-firmware-fits
no ssh all-at-once 4:
- exit 3
- unknown K3s machine-firmware-fits
no ssh all-at-once 6:
- exit 3
- unknown K3s machine-firmware-fits
no ssh all-at-once 5:
- exit 3
- unknown K3s machine-firmware-fits
other card rolling 0:
- exit 0
- warn K3s network-fits-talos
other card rolling 1:
- exit 0
- warn K3s network-fits-talos
other card rolling 2:
- exit 0
- warn K3s network-fits-talos
other card rolling 3:
- block K3s network-fits-talos
- exit 3
other card rolling 4:
- block K3s network-fits-talos
- exit 3
other card rolling 6:
- block K3s network-fits-talos
- exit 3
other card rolling 5:
- block K3s network-fits-talos
- exit 3
other card all-at-once 0:
- block K3s network-fits-talos
- exit 3
other card all-at-once 1:
- block K3s network-fits-talos
- exit 3
other card all-at-once 2:
- block K3s network-fits-talos
- exit 3
other card all-at-once 3:
- block K3s network-fits-talos
- exit 3
other card all-at-once 4:
- block K3s network-fits-talos
- exit 3
other card all-at-once 6:
- block K3s network-fits-talos
- exit 3
other card all-at-once 5:
- block K3s network-fits-talos
- exit 3
other talosctl rolling 0:
- exit 0
- warn node/cellar talosctl-has-the-machines-version
other talosctl rolling 1:
- exit 0
- warn node/cellar talosctl-has-the-machines-version
other talosctl rolling 2:
- exit 0
- warn node/cellar talosctl-has-the-machines-version
other talosctl rolling 3:
- exit 0
- warn node/cellar talosctl-has-the-machines-version
other talosctl rolling 4:
- exit 0
- warn node/cellar talosctl-has-the-machines-version
other talosctl rolling 6:
- block node/cellar talosctl-has-the-machines-version
- exit 3
other talosctl rolling 5:
- exit 0
- warn node/cellar talosctl-has-the-machines-version
other talosctl all-at-once 0:
- exit 0
- warn node/cellar talosctl-has-the-machines-version
other talosctl all-at-once 1:
- exit 0
- warn node/cellar talosctl-has-the-machines-version
other talosctl all-at-once 2:
- exit 0
- warn node/cellar talosctl-has-the-machines-version
other talosctl all-at-once 3:
- exit 0
- warn node/cellar talosctl-has-the-machines-version
other talosctl all-at-once 4:
- exit 0
- warn node/cellar talosctl-has-the-machines-version
other talosctl all-at-once 6:
- block node/cellar talosctl-has-the-machines-version
- exit 3
other talosctl all-at-once 5:
- exit 0
- warn node/cellar talosctl-has-the-machines-version
kured rolling 0:
- exit 0
- warn K3s reboots-are-paused
kured rolling 1:
- exit 0
- warn K3s reboots-are-paused
kured rolling 2:
- exit 0
- warn K3s reboots-are-paused
kured rolling 3:
- block K3s reboots-are-paused
- exit 3
kured rolling 4:
- block K3s reboots-are-paused
- exit 3
kured rolling 6:
- block K3s reboots-are-paused
- exit 3
kured rolling 5:
- block K3s reboots-are-paused
- exit 3
kured all-at-once 0:
- exit 0
kured all-at-once 1:
- exit 0
kured all-at-once 2:
- exit 0
kured all-at-once 3:
- exit 0
kured all-at-once 4:
- exit 0
kured all-at-once 6:
- exit 0
kured all-at-once 5:
- exit 0
