"""The states of a single delivery, and the routes, deadlines and actions that change them."""
