- id: dsmc-fmt
  name: dsmc fmt
  description: Format specs and models.
  entry: dsmc fmt
  language: python
  stages: [pre-commit, pre-merge-commit, pre-push, manual]
  minimum_pre_commit_version: "3.2.0"
  files: \.dsm$

# Changing or deleting a spec affects models in other files, so this hook ignores the changed file names.
- id: dsmc-test
  name: dsmc test
  description: Check models against their expectations.
  entry: dsmc test
  language: python
  stages: [pre-commit, pre-merge-commit, pre-push, manual]
  minimum_pre_commit_version: "3.2.0"
  always_run: true
  pass_filenames: false
