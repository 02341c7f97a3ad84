"""The Pods that `migrate` runs beside an app, and the volumes that they and the app mount."""
