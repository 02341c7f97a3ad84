"""Every screen of `migrate`. Nothing here connects to a cluster."""

#: A copy of model.API_VERSION, because importing the model would slow `status` down by 25 ms.
API_VERSION = "portkey.dev/v1"
