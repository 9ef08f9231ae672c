"""The network between real servers, with links that can be cut, delayed, held and reset."""
