"""The relay worker, which validates packages in batches, records them and notifies receivers.

Each batch is inspected, recorded, published, acknowledged and answered, in this order.
"""
