# A web server from a cloud image, with a data disk and a nightly backup.
#
#   holdfast terraform install
#   export HOLDFAST_TOKEN=...      # of an admin, from `holdfast token create`
#   tofu init && tofu apply        # asks for the variables that have no default

terraform {
  required_providers {
    holdfast = { source = "holdfast.invalid/local/holdfast" }
  }
}

provider "holdfast" {
  endpoints      = var.endpoints
  ca_certificate = file(var.ca_file)
}

locals {
  mib = 1024 * 1024
}

resource "holdfast_image" "base" {
  name = "base"
  from = var.image
}

resource "holdfast_storage_policy" "striped" {
  name                 = "striped"
  failures_to_tolerate = 1
  stripes              = 2
}

resource "holdfast_vm" "web" {
  name         = "web"
  memory_bytes = var.memory_mib * local.mib
  priority     = "high"
  checks       = ["tcp:22"]

  disk {
    label = "boot"
    from  = "image:${holdfast_image.base.name}"
  }
  disk {
    label      = "data"
    size_bytes = var.data_mib * local.mib
    policy     = holdfast_storage_policy.striped.name
  }
  nic {
    bridge = var.bridge
  }
  cloud_init {
    ssh_keys = [var.ssh_key]
  }
}

resource "holdfast_backup_schedule" "nightly" {
  vm         = holdfast_vm.web.id
  name       = "nightly"
  calendar   = "02:00"
  repository = var.repository
  keep {
    daily = 7
  }
}

output "mac" {
  value = holdfast_vm.web.nic[0].mac
}
