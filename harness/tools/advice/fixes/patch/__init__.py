"""Turn the proposed changes into edits of the user's files. No file is written.

`setting_edits` says which value belongs where, `replacing` and `adding` find the characters to change in a `document`,
`edits` combines them, and `diff` prints them. `secrets` decides which lines a diff may show.
"""
