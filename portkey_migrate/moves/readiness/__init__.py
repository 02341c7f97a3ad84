"""Runs checks before their turn, so that nothing stops for a plan that will be refused later."""
