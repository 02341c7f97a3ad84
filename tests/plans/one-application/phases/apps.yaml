defaults: { soak: 1m, at-once: { cutover: 2 } }
apps:
  alpha: { method: stateless, select: [{ namespace: house, names: [alpha] }] }
  beta: { method: stateless, select: [{ namespace: house, names: [beta] }] }
