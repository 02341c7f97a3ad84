"""`migrate refresh`: brings relays, entrances and stand-ins up to date while they serve."""
