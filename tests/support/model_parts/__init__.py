"""Parts of the model, with fakes around them."""
