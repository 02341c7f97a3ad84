"""What K3s can prove before everything moves at once, when no Talos exists that could be asked."""
