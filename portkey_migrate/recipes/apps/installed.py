"""The claims of an app that Talos has already. A StatefulSet that has never had a Pod there has not created them."""

from __future__ import annotations

from portkey_migrate.model import AppInventory
from portkey_migrate.recipes.apps import volumes
from portkey_migrate.steps.copy import MakeEmptyClaim
from portkey_migrate.steps.installed_claim import MakeMissingClaim
from portkey_migrate.steps.items import Item


def create_claims(inventory: AppInventory) -> list[Item]:
    """Without them, the app would start on new and empty volumes. A claim that Talos has is filled as it is."""
    return [MakeMissingClaim(step.claim) if isinstance(step, MakeEmptyClaim) else step for step in volumes.create_claims(inventory)]
