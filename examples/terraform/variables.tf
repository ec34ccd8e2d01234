variable "endpoints" {
  description = "URLs of the hosts, such as [\"https://h1:7443\", \"https://h2:7443\"]"
  type        = list(string)
}

variable "ca_file" {
  description = "Path of the cluster's ca.crt"
  type        = string
}

variable "ssh_key" {
  description = "An OpenSSH public key"
  type        = string
}

variable "repository" {
  description = "Name of a backup repository, or its directory on the hosts"
  type        = string
}

variable "image" { default = "debian-13" }
variable "bridge" { default = "br0" }
variable "memory_mib" { default = 1024 }
variable "data_mib" { default = 10240 }
