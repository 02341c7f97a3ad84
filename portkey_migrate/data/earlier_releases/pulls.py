"""Earlier releases have pulled the images of an app with a Pod beside the first pass of a copy."""

from portkey_migrate.data.copy import steps


class EndPull(steps.EndCopy):
    """Deletes that Pod. The other helpers go with it, because the next pass would replace their program anyway."""

    kind = "end-pull"
    name_format = "end-pull-{copy}:{sender}/{label}"
