# Add the image first: holdfast image add debian-13
name: web
memory: 1GiB
tags: [web]
description: The web server
disks:
  - { from: "image:debian-13", size: 4GiB }
nics:
  - { bridge: br0 }
cloudInit:
  sshKeyFiles: [~/.ssh/id_ed25519.pub]
  ip:
    nic0: { address: 192.0.2.50/24, gateway: 192.0.2.254 }
