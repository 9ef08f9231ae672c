"""What every checker uses: findings, evidence, the verdict and the budget."""
