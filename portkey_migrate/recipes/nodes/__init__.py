"""The methods that give a machine Talos."""
