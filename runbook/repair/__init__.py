"""Fix a member, a certificate, an address or a manifest, while the other members serve.

``sequence`` turns a plan's entries into ``steps``, and ``check_lists`` lists the ``checks`` before and after them.
"""
