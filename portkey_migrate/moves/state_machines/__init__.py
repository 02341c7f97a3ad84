"""The state machine of each kind of subject: its states, its arrows forward and back, and the guards on each arrow.

These declarations decide which guards run. A guard in quotes is a check (`checks/`), one in capitals is a rule of the engine (`rules.py`).
A check that names a product or a kind of data is left out where it does not apply. `migrate graph` draws the declarations.
"""
