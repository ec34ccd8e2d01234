# A replaced disk comes back. The disk of h4 fails and is replaced by an empty one. Later an image of the failed disk is
# put in its place. The image is that disk's last state, so no host knows a later generation of it.
#
# Expected: it is treated as another new store and gets new replicas, and writes to them are durable.
name: "The image of a disk that was replaced comes back"
seed: 38092887
duration: 18144ms
cluster:
  {
    hosts: 4,
    options:
      {
        repairDelay: 30s,
        repairInterval: 500ms,
        guestSilentAfter: 10s,
        guestHungAfter: 3s,
        generationInterval: 700ms,
      },
    drift: { h1: 5%, h2: -3.025%, h3: 1.869%, h4: -4.528% },
    loss: { ha: 1% },
  }
vms:
  - {
      name: vm1,
      on: h3,
      memory: 96MiB,
      disks: [2MiB, 2MiB],
      storageHosts: [h4, h3, h2],
      required: [disk0],
      priority: lowest,
    }
  - {
      name: vm2,
      on: h2,
      memory: 96MiB,
      disks: [1MiB, 2MiB],
      storageHosts: [h1, h2, h4],
      isolationResponse: kill,
    }
  - {
      name: vm3,
      on: h4,
      memory: 96MiB,
      disks: [2MiB, 2MiB],
      storageHosts: [h2, h3, h1],
      priority: lowest,
      isolationResponse: kill,
      powered: off,
    }
steps:
  - { at: 207ms, failDisk: h4 }
  - { at: 2763ms, imageDisk: h4 }
  - { at: 3310ms, repairDisk: h4 }
  - { at: 16029ms, restoreDisk: h4 }
