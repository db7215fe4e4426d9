"""First drafts of specs for publicly reported bugs, and the time that checking them takes."""
