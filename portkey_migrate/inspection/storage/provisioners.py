"""What is known about the provisioner of a StorageClass: from the table of products, or from the CSIDrivers of its cluster."""

from collections.abc import Callable

from portkey_migrate.core.model import Observation, Ref
from portkey_migrate.core.model.known_products import of_driver


def creates_directories(provisioner: str) -> bool:
    """Whether its volumes are known to be directories that Pods mount without a CSI driver."""
    product, _ = of_driver(provisioner)
    return product is not None and product.creates_directories


def is_csi_driver(provisioner: str, side: str, read: Callable[[Ref], Observation]) -> bool:
    """Whether it is known to be one. The name of a CSI driver has no slash, but other provisioners need none either."""
    if not provisioner or "/" in provisioner or creates_directories(provisioner):
        return False
    product, _ = of_driver(provisioner)
    return product is not None or read(Ref(side, "CSIDriver", "", provisioner)).object is not None
