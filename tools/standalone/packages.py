"""conda-forge's Python, with the libraries that runbook needs of it."""

from tools.condaforge import Package

PYTHON = "python3.13"
PACKAGES = (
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
        "python", "3.13.16", "hf47f18c_102_cp313", "38d9b47548304992a6bcdc9bc5472730a77178047ecee142381acf626984c5d2"
    ),
)
