- id: dsmc-fmt
  name: dsmc fmt
  description: Format specs and models.
  entry: dsmc fmt
  language: python
  files: \.dsm$

# Changing or deleting a spec affects models in other files, so this hook ignores the changed file names.
# It names no `stages`. They would override the user's `default_stages`, and pre-commit 3.2 renamed them.
- id: dsmc-test
  name: dsmc test
  description: Check models against their expectations.
  entry: dsmc test
  language: python
  always_run: true
  pass_filenames: false
