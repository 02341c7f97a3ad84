module portkey-migrate.test/cilium

go 1.27.0

require github.com/cilium/cilium v1.20.5
