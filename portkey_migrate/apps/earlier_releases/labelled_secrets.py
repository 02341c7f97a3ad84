"""The kind under which releases up to 0.3.0 have recorded the copy of a Secret that no Pod reads."""

from portkey_migrate.apps.secrets.steps import CopySecret


class CopyLabelledSecret(CopySecret):
    """Copies a Secret like any other."""

    kind = "labelled-secret"
