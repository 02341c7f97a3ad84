"""Events tell the screen, the log and the notifications what the engine does."""

from collections.abc import Callable, Mapping
from typing import Any

EventHandler = Callable[[Mapping[str, Any]], None]
