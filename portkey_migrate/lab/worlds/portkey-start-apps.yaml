# The beginning of the migration with all apps: Talos does not exist yet.
like: portkey-start
apps-of: portkey-apps
name: portkey-start-apps

clusters:
  source:
    namespaces: [actions-runner-controller]
    nodes:                                   # up to 10 Pods share one GPU (sharedDevNum)
      metal0: {labels: {portkey.io/zigbee: "true"}}
      metal1: {resources: {gpu.intel.com/i915: "10"}}
      metal2: {resources: {gpu.intel.com/i915: "10"}}

charts:
  platform/intel-gpu: {values: {intel-device-plugins-gpu: {sharedDevNum: 10}}}
