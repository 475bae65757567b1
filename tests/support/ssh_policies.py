"""SSH client settings as distributions ship them."""

RED_HAT = """\
Match final all
 Include {home}/.ssh/policy
 GSSAPIAuthentication yes
 ForwardX11Trusted yes
"""
POLICY = """\
Ciphers aes256-gcm@openssh.com,chacha20-poly1305@openssh.com,aes256-ctr
MACs hmac-sha2-256-etm@openssh.com,hmac-sha2-512
KexAlgorithms curve25519-sha256,ecdh-sha2-nistp256
PubkeyAcceptedAlgorithms ssh-ed25519,ssh-ed25519-cert-v01@openssh.com,rsa-sha2-512
"""
