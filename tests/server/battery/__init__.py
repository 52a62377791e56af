"""The trials of `./dev battery`, which test real processes under failures."""
