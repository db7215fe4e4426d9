"""Details that change no verdict, such as advice on an unknown result. `stage` adds them to a report."""
