"""The rules of a revert or an undelete.

``reversal`` selects the objects of a revert, and ``content`` decides which of their fields go back. ``brakes``,
``erasure`` and ``authorship`` say what must stay. ``selection`` and ``roles`` select the objects of an undelete.
``parcel`` takes the objects to a host, ``work`` says what each step has left to do, and ``undoing`` says what a
rollback may delete.
"""
