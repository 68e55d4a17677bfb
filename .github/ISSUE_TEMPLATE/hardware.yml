name: Card or drive
description: Report that a model of card or drive is handled wrongly, or that it works.
title: "Hardware: "
body:
  - type: markdown
    attributes:
      value: >-
        [Qualify a new model of card or drive](https://github.com/go-cyborg/cyborg/blob/main/docs/operator/devices/qualify.md)
        has the checks, and says what a recording contains.
  - type: input
    id: model
    attributes:
      label: Model and PCI address
      placeholder: NVIDIA A100 80GB PCIe at 0000:18:00.0
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: What you did, what you expected and what happened
      description: Logs and the output of other commands have real host names and serial numbers. Remove them before you paste.
    validations:
      required: true
  - type: textarea
    id: recording
    attributes:
      label: Recording of the host
      description: >-
        Run `cyborg-agent record host.json` as root on the compute host, and drop the file here. Compress it with gzip if it is too large.
        If the card is on vfio-pci or has vGPUs, add `--read-assigned`, which records its serial number and link as a running agent reads them.
        The command changes nothing on the host, and replaces host names and serial numbers with pseudonyms. The file becomes public, so read it first.
    validations:
      required: true
