// SPDX-License-Identifier: GPL-2.0
/*
 * Makes each of QEMU's pci-testdev functions a parent of mediated devices (mdevs), for make chain. Needs Linux 7.
 *
 * A card has room for four mdevs of type nvidia-222, or for one of type nvidia-234. An mdev consists of a read-only
 * configuration space. Its device ID is the first four digits of its UUID, so a guest can tell which mdev it has.
 */
#include <linux/mdev.h>
#include <linux/module.h>
#include <linux/pci.h>
#include <linux/uaccess.h>
#include <linux/unaligned.h>
#include <linux/vfio.h>

#define TESTDEV_DEVICE_ID 0x0005
#define UNIT_VENDOR_ID 0x1234

/* Only the card in this slot poses as a Tesla T4, because nvidia_gpu_driver claims every NVIDIA GPU. */
#define GPU_SLOT 0x0c
#define TESLA_T4_DEVICE_ID 0x1eb8

#define REGION_OFFSET(index) ((loff_t)(index) << 40)

enum { QUARTER, WHOLE, TYPE_COUNT };

struct card_type {
	struct mdev_type type;
	int limit;
	atomic_t used;
};

struct card {
	struct mdev_parent parent;
	struct card_type types[TYPE_COUNT];
	struct mdev_type *type_list[TYPE_COUNT];
};

/* A unit is one mdev. */
struct unit {
	struct vfio_device vdev;
	u8 config[PCI_CFG_SPACE_SIZE];
};

static struct card_type *to_card_type(struct mdev_type *type)
{
	return container_of(type, struct card_type, type);
}

static unsigned int count_available(struct mdev_type *type)
{
	struct card *card = container_of(type->parent, struct card, parent);
	struct card_type *wanted = to_card_type(type);

	for (int i = 0; i < TYPE_COUNT; i++) {
		struct card_type *other = &card->types[i];

		if (other != wanted && atomic_read(&other->used))
			return 0;
	}
	return wanted->limit - atomic_read(&wanted->used);
}

static ssize_t unit_read(struct vfio_device *vdev, char __user *buf, size_t count, loff_t *pos)
{
	struct unit *unit = container_of(vdev, struct unit, vdev);
	loff_t offset = *pos - REGION_OFFSET(VFIO_PCI_CONFIG_REGION_INDEX);

	return simple_read_from_buffer(buf, count, &offset, unit->config, sizeof(unit->config));
}

static ssize_t unit_write(struct vfio_device *vdev, const char __user *buf, size_t count, loff_t *pos)
{
	return count;
}

static int unit_get_region_info(struct vfio_device *vdev, struct vfio_region_info *info, struct vfio_info_cap *caps)
{
	info->offset = REGION_OFFSET(info->index);
	info->size = 0;
	info->flags = 0;
	if (info->index == VFIO_PCI_CONFIG_REGION_INDEX) {
		info->size = PCI_CFG_SPACE_SIZE;
		info->flags = VFIO_REGION_INFO_FLAG_READ | VFIO_REGION_INFO_FLAG_WRITE;
	}
	return 0;
}

static int put_device_info(struct vfio_device_info __user *info)
{
	if (put_user(VFIO_DEVICE_FLAGS_PCI | VFIO_DEVICE_FLAGS_RESET, &info->flags))
		return -EFAULT;
	if (put_user(VFIO_PCI_NUM_REGIONS, &info->num_regions))
		return -EFAULT;
	return put_user(VFIO_PCI_NUM_IRQS, &info->num_irqs);
}

static int put_irq_info(struct vfio_irq_info __user *info)
{
	if (put_user(0, &info->flags))
		return -EFAULT;
	return put_user(0, &info->count);
}

static long unit_ioctl(struct vfio_device *vdev, unsigned int cmd, unsigned long arg)
{
	switch (cmd) {
	case VFIO_DEVICE_GET_INFO:
		return put_device_info((void __user *)arg);
	case VFIO_DEVICE_GET_IRQ_INFO:
		return put_irq_info((void __user *)arg);
	case VFIO_DEVICE_SET_IRQS:
	case VFIO_DEVICE_RESET:
		return 0;
	}
	return -ENOTTY;
}

static const struct vfio_device_ops unit_ops = {
	.name = "mdev-card",
	.read = unit_read,
	.write = unit_write,
	.ioctl = unit_ioctl,
	.get_region_info_caps = unit_get_region_info,
	.bind_iommufd = vfio_iommufd_emulated_bind,
	.unbind_iommufd = vfio_iommufd_emulated_unbind,
	.attach_ioas = vfio_iommufd_emulated_attach_ioas,
	.detach_ioas = vfio_iommufd_emulated_detach_ioas,
};

static int unit_probe(struct mdev_device *mdev)
{
	/* The first eight digits of a guid_t are stored in little-endian order. */
	u16 device_id = get_unaligned_le32(mdev->uuid.b) >> 16;
	struct unit *unit;
	int err;

	if (!count_available(mdev->type))
		return -ENOSPC;
	unit = vfio_alloc_device(unit, vdev, &mdev->dev, &unit_ops);
	if (IS_ERR(unit))
		return PTR_ERR(unit);
	put_unaligned_le16(UNIT_VENDOR_ID, &unit->config[PCI_VENDOR_ID]);
	put_unaligned_le16(device_id, &unit->config[PCI_DEVICE_ID]);
	put_unaligned_le16(PCI_CLASS_ACCELERATOR_PROCESSING, &unit->config[PCI_CLASS_DEVICE]);
	err = vfio_register_emulated_iommu_dev(&unit->vdev);
	if (err) {
		vfio_put_device(&unit->vdev);
		return err;
	}
	dev_set_drvdata(&mdev->dev, unit);
	atomic_inc(&to_card_type(mdev->type)->used);
	return 0;
}

static void unit_remove(struct mdev_device *mdev)
{
	struct unit *unit = dev_get_drvdata(&mdev->dev);

	vfio_unregister_group_dev(&unit->vdev); /* blocks while a guest has the mdev open */
	vfio_put_device(&unit->vdev);
	atomic_dec(&to_card_type(mdev->type)->used);
}

static struct mdev_driver unit_driver = {
	.device_api = VFIO_DEVICE_API_PCI_STRING,
	.driver = { .name = "mdev_card", .owner = THIS_MODULE },
	.probe = unit_probe,
	.remove = unit_remove,
	.get_available = count_available,
};

static void add_type(struct card *card, int index, const char *sysfs_name, const char *pretty_name, int limit)
{
	struct card_type *added = &card->types[index];

	added->type.sysfs_name = sysfs_name;
	added->type.pretty_name = pretty_name;
	added->limit = limit;
	card->type_list[index] = &added->type;
}

static int card_probe(struct pci_dev *pdev, const struct pci_device_id *id)
{
	struct card *card = devm_kzalloc(&pdev->dev, sizeof(*card), GFP_KERNEL);

	if (!card)
		return -ENOMEM;
	if (PCI_SLOT(pdev->devfn) == GPU_SLOT) {
		pdev->vendor = PCI_VENDOR_ID_NVIDIA;
		pdev->device = TESLA_T4_DEVICE_ID;
		pdev->class = PCI_CLASS_DISPLAY_3D << 8;
	}
	add_type(card, QUARTER, "222", "GRID T4-4Q", 4);
	add_type(card, WHOLE, "234", "GRID T4-16Q", 1);
	return mdev_register_parent(&card->parent, &pdev->dev, &unit_driver, card->type_list, TYPE_COUNT);
}

static const struct pci_device_id card_ids[] = {
	{ PCI_DEVICE(PCI_VENDOR_ID_REDHAT, TESTDEV_DEVICE_ID) },
	{}
};

/* A card is never unregistered, so the driver can be neither unbound nor unloaded. */
static struct pci_driver card_driver = {
	.name = "nvidia", /* the kernel prefixes the name of each type with it */
	.id_table = card_ids,
	.probe = card_probe,
	.driver.suppress_bind_attrs = true,
};

static int __init card_init(void)
{
	int err = mdev_register_driver(&unit_driver);

	if (err)
		return err;
	err = pci_register_driver(&card_driver);
	if (err)
		mdev_unregister_driver(&unit_driver);
	return err;
}
module_init(card_init);

MODULE_LICENSE("GPL");
MODULE_DESCRIPTION("Parent of mediated devices for the tests with a virtual machine");
