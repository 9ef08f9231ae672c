"""Second opinions on what the checkers say, computed without their code."""
