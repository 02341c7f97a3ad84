"""The methods that move an app."""
