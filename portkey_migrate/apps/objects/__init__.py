"""The other objects of an app, which a move copies to Talos."""
