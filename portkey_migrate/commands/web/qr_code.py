"""The link of `migrate serve --lan` as a QR code for a terminal."""

import segno

_QUIET_ZONE = 4  # squares around the code, which cameras need


def lines(text: str, *, inverted: bool) -> list[str]:
    """Two rows of squares in each line. `inverted`: for light text on a dark terminal, where a drawn square is a light one."""
    rows = [[bool(cell) != inverted for cell in row] for row in segno.make(text, error="l", micro=False).matrix_iter(border=_QUIET_ZONE)]
    rows += [[inverted] * len(rows[0])] if len(rows) % 2 else []
    return ["".join(" ▄▀█"[2 * upper + lower] for upper, lower in zip(*pair, strict=True)) for pair in zip(rows[::2], rows[1::2], strict=True)]
