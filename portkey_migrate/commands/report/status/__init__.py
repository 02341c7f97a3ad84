"""Where each subject is, as the journal alone says it."""
