apps: {}
