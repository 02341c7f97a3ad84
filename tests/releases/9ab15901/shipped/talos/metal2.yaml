# Patch for the machine configuration of metal2, which gets the Zigbee dongle.
machine:
  nodeLabels:
    portkey.io/zigbee: "true"
