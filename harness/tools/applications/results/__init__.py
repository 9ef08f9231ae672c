"""What a run of an application has shown, and the verdict about it."""
