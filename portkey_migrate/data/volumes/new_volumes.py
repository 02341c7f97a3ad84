"""Whether a StorageClass is certain to give a claim of `migrate` a volume of its own."""

import re
from collections.abc import Mapping
from typing import Any

#: The parameters with which a StorageClass names the folder of a volume, and what makes such a name unique.
_FOLDER_PARAMETERS = ("pathpattern", "subdir")
_OWN_NAME = re.compile(r"pvc?(\.metadata)?\.?name\b", re.IGNORECASE)


def creates_new_volumes(storage_class: Mapping[str, Any]) -> bool:
    """A class with a fixed folder would give the claim real data, and delete that afterwards."""
    folders = (value for key, value in (storage_class.get("parameters") or {}).items() if key.lower() in _FOLDER_PARAMETERS)
    return not storage_class["provisioner"].endswith("/no-provisioner") and all(map(_OWN_NAME.search, folders))
