"""How the contents of files travel: blocks of about a megabyte, which consist of frames. A frame is a header, and `length` bytes after it.

An empty block ends the transfer.
"""

from __future__ import annotations

import struct

#: PART: more of this file follows. COMPLETE: the file ends here. DROPPED: it has changed or gone.
PART, COMPLETE, DROPPED = range(3)
#: The kind, the file's place in the list of entries, where the bytes belong (what is left out is a hole), their number, and the size and the time of
#: the whole file.
HEADER = struct.Struct("!BIQIQq")
BLOCK = 1 << 20
LENGTH = struct.Struct("!I")
