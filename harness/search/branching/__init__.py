"""`--branches N`: cases of the sweep in a seed's own run."""
