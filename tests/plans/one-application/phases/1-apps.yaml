goal: Both apps serve from Talos
do:
  - [{ app: alpha, to: committed }, { app: beta, to: committed }]
