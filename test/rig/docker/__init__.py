"""Records Docker Swarm on the nodes of the rig."""
