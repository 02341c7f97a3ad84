"""Stand-ins: what Talos needs of an app that is still `planned`, so that Pods there can call it."""
