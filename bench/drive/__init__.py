"""The cost of driving a program."""
