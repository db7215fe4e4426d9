"""`dsmc drive`: tests a program in any language, through the protocol of docs/drive.md."""
