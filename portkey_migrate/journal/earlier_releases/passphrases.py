"""Earlier releases have encrypted with a passphrase as it came: with the byte order mark of its file, or with decomposed accents."""

from unicodedata import normalize


def other_spellings(typed: str, normal: str) -> list[str]:
    decomposed = normalize("NFD", normal)
    return [typed, decomposed, "\N{BOM}" + normal, "\N{BOM}" + decomposed]
