"""conda-forge's Python, with the libraries that runbook needs of it."""

from dataclasses import dataclass

from tools.condaforge import Package

PYTHON = "python3.15"
_FOR_X86_64 = (
    Package("bzip2", "1.0.8", "hda65f42_10", "1a0d382c515ebf55f8ee1f38c8b81bc95af5c2acc42ad53b66bc5df932032f96"),
    Package("libexpat", "2.8.5", "hd2095e1_0", "6de73033a7c5f712c9c5a54124e4581e025691029835e5bceaf10a333a7e7bc0"),
    Package("libffi", "3.7.0", "h81df57d_1", "c8c7583ef063bc3c430f1d48298e5ad24f796a35c22ed5b14183325825a61106"),
    Package("libgcc", "16.2.0", "ha9f2e26_7", "e031634c3a928f9594eba868bc46ef5230d6571a364a0c63215b06c4563bfcea"),
    Package("liblzma", "5.8.3", "hb03c661_1", "9787df8c22a59c9a70d3e5a10db9ad663485e75e9ccc3f09bd092cb7b95e0dab"),
    Package("libmpdec", "4.0.0", "hb03c661_2", "46820b4a835e175940ae20bec00fdddaff804cda27a1408ab1b95e77a2196437"),
    Package("libsqlite", "3.54.1", "h0737f62_100", "107ba2f9134b45a6fdaf8d2485f432e3a643fdfaf711a325d0c9139b580b3523"),
    Package("libstdcxx", "16.2.0", "h934c35e_7", "fa7018298629fc429971fffd6ecba3d27a7b02e4e890d6a93ea01ffebe8cb745"),
    Package("libuuid", "2.42.4", "hcfc3c73_0", "f34b8d1de9a2bf62476d8608057d9b8a918d97444236dc53a47128f2fae79041"),
    Package("libzlib", "1.3.2", "h25fd6f3_3", "eb8a0db0aa570124f7d2a93d7c7f596e3390df5e047818d873baad32985fc736"),
    Package("openssl", "3.6.5", "h781a0a9_0", "9c1533f1cf784f0e250919c0c9762d0b0e6bc727a79290ffb7cea1ceca1d038c"),
    Package(
        "python", "3.15.1", "h6e52b48_100_cp315", "4e6119d277912509cfb7d68788533ca6d53e30322ff0fdcf4d8bafd60b0d6f2d"
    ),
    Package("zstd", "1.5.7", "hb78ec9c_7", "47d682b9f6d6ec9eb1a6e6c3e75ea6273e899e78fb7fc59f81d39745009fbc60"),
)
_FOR_ARM64 = (
    Package("bzip2", "1.0.8", "h4777abc_10", "24eacc8a20fd7c4616566178562bef7f9344eb4a8700cfc3180fa75a6ff9d39f"),
    Package("libexpat", "2.8.5", "h4154aff_0", "d155b9ee74abac0865095a66ebb008be967937a6deea6e7666ba01ead4a155fc"),
    Package("libffi", "3.7.0", "hdaad0be_1", "b1879d78b622c5f4817fd6d77fe7ae3ab7b501542e3c2f4ac77198c54c62c189"),
    Package("libgcc", "16.2.0", "h205dda4_7", "eae7a3449d5a3b5351c5427137c076cc3fc826645c7bfc42dc10772b783826f1"),
    Package("liblzma", "5.8.3", "he30d5cf_1", "f760669fd1cea27f689f411c0d5488e26ce50e382c9b63e4ad348f959850124a"),
    Package("libmpdec", "4.0.0", "he30d5cf_2", "5d6621a2229777824386164b40c67ff804fe98dd4165354cf73ee73e282a2adf"),
    Package("libsqlite", "3.54.1", "h399dd60_0", "6ac4bef81dc57000d16f6e230f4157e2d054189800346b59f3613c07b249dceb"),
    # This build of SQLite needs ICU.
    Package("icu", "78.3", "py311h3512406_2", "54d921defd947adb58a90e10203d3bfe6c1f209f5f1a1ad2c6a9f7617f2fb59e"),
    Package("libstdcxx", "16.2.0", "hef695bb_7", "b241a3acfa9cdb1359112864a1241225533c92642de3000d52ae65ef5d3a9786"),
    Package("libuuid", "2.42.4", "hd6fdeab_0", "4d94770cc7c47eb4a0d7b92f16d7a450506d1a82406d63c987d6208ab2fb8a16"),
    Package("libzlib", "1.3.2", "hdc9db2a_3", "76efa6cc9d7e6f5ee3bbca0939f64054af2bdfb3c3632531f8e633cf6c2ea41e"),
    Package("openssl", "3.6.5", "he6ad1d5_0", "238136f1df197ecd89bafd728a34d0642176f3170423d13d8276746d675a9485"),
    Package(
        "python", "3.15.1", "h0c7c799_100_cp315", "06d875253aa1e46a5ba23c62ff4426ac2b45f7c1bdcc9637528f398241a59fe3"
    ),
    Package("zstd", "1.5.7", "h9d15635_7", "427fd14bcb3b8659796fecc682716617409350fb5a98e5b7b47558a10d1a2fc7"),
)


@dataclass(frozen=True)
class Machine:
    """An architecture. ``name`` is as ``uname -m`` prints it, and ``subdir`` as conda-forge calls it."""

    name: str
    subdir: str
    loader: str
    packages: tuple[Package, ...]


X86_64 = Machine("x86_64", "linux-64", "/lib64/ld-linux-x86-64.so.2", _FOR_X86_64)
ARM64 = Machine("aarch64", "linux-aarch64", "/lib/ld-linux-aarch64.so.1", _FOR_ARM64)
