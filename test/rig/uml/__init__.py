"""Builds and runs User Mode Linux machines."""
