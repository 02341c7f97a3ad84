goal: The app has moved
do:
  - task: users-are-informed
    ask: "Do the users know about the move?"
  - task: vm-snapshots
  - app: vaultwarden
