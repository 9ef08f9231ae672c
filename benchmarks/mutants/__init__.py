"""Mutation testing of the campaign: does it catch mechanical mistakes in the model?"""
