apps:
  speedtest: { method: stateless, soak: 10m }
